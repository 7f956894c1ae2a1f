package httpapi

import (
	"net/http/httptest"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm"
)

type rawContent []byte

func (c rawContent) encode(encodingKey) ([]byte, *api.Problem, error) { return c, nil, nil }

// TestSmallBodiesAreNotCompressed: that would cost both sides more time than it saves.
func TestSmallBodiesAreNotCompressed(t *testing.T) {
	f := func(size int, accepted, want bool) {
		t.Helper()
		p := &publication{content: make(rawContent, size), responses: make(map[encodingKey]*encoded)}
		got, problem, err := p.encoded(encodingKey{gzip: accepted})
		if problem != nil || err != nil || got.gzip != want || got.gzip == (len(got.data) == size) {
			t.Errorf("%d bytes: compressed %v, to %d; %v, %v", size, got.gzip, len(got.data), problem, err)
		}
	}
	f(compressMin, true, true)
	f(compressMin, false, false)
	f(compressMin-1, true, false)
	f(0, true, false)
}

// foundedControl is a member of a cluster that has just been founded.
type foundedControl struct{ allParts }

func (foundedControl) State() *fsm.State      { return &fsm.State{Cluster: "0a"} }
func (foundedControl) HasLeaderContact() bool { return true }

// TestPollBeforeTheFirstPublication: a poll is not refused because the state has not been published yet.
func TestPollBeforeTheFirstPublication(t *testing.T) {
	f := newFanout(foundedControl{}, feed{
		mark: func(*fsm.State) api.Version { return api.Version{} },
		read: func(*fsm.State) (content, error) { return rawContent{}, nil },
	})
	if got := f.publicationFor(httptest.NewRequest("GET", "/v1/ring?after=1-1", nil)); got.state == nil {
		t.Error("the poll has no state to start from")
	}
}
