package node

import (
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/testkit/testring"
	"github.com/stead-io/stead/nodesvc/internal/node/guard"
)

// TestExpiredRequest checks that a request is refused after its deadline by the node's clock, and is otherwise served,
// also if the deadline is by the clock of another process.
func TestExpiredRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		view := testring.View(t, 7, 5, "n0")
		node := openNode(t, testConfig(newFakeControl(view)))
		defer closeNode(t, node)
		synctest.Wait()
		guarded := node.Guard(http.HandlerFunc(echoRoute))
		send := func(expires string) (status int, clock int64) {
			t.Helper()
			header := []string{"Stead-Key: acme", fmt.Sprint("Stead-Slot: ", view.Slot([]byte("acme"))), "Stead-Epoch: 5"}
			if expires != "" {
				header = append(header, api.HeaderExpires+": "+expires)
			}
			got := ask(t.Context(), guarded, header...)
			clock, _ = strconv.ParseInt(got.Header().Get(api.HeaderClock), 10, 64)
			if got.Code != 200 && (got.Header().Get(api.HeaderEpoch) != "5" || !strings.Contains(got.Body.String(), `"code":"expired"`)) {
				t.Errorf("refused with %v %s", got.Header(), got.Body)
			}
			return got.Code, clock
		}
		status, clock := send("")
		if status != 200 || clock == 0 {
			t.Fatalf("without a deadline: %d, clock %d", status, clock)
		}
		deadline := strconv.FormatInt(clock+1000, 10)
		time.Sleep(time.Second)
		if status, _ := send(deadline); status != 200 {
			t.Errorf("at the deadline: %d", status)
		}
		time.Sleep(time.Millisecond)
		if status, now := send(deadline); status != 421 || now != clock+1001 {
			t.Errorf("after the deadline: %d, clock %d", status, now-clock)
		}
		for _, other := range []string{strconv.FormatInt(clock-2*guard.ClockRestart, 10), strconv.FormatInt(clock+2*guard.ClockRestart, 10), "x"} {
			if status, now := send(other); status != 200 || now == 0 {
				t.Errorf("deadline %s of another clock: %d, clock %d", other, status, now)
			}
		}
	})
}
