package forward

import (
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/http/upstream"
)

// TestStartingEndsBeforeDeadline: an attempt just before the deadline would time out, and the client learn that it may have been applied.
func TestStartingEndsBeforeDeadline(t *testing.T) {
	t.Parallel()
	response := &pageResponse{Response: closedResponse{}}
	if err := response.head.Parse([]byte("HTTP/1.1 421 Misdirected Request\r\nStead-Starting: 1000\r\nContent-Length: 0\r\n\r\n")); err != nil {
		t.Fatal(err)
	}
	x := newExchange(&Handler{shared: NewDispatcher(Config{}, Limits{Deadline: time.Hour}).shared})
	x.client.started, x.delivery.deadline = time.Now().Add(-time.Hour), time.Now().Add(time.Minute)
	state := x.newRetryState()
	if problem := state.retryStarting(response); problem == nil || problem.Code != api.CodeSlotMoving {
		t.Errorf("got %v", problem)
	}
}

type closedResponse struct{ upstream.Response }

func (closedResponse) Close() {}
