package perkey

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/upstream"
	"github.com/stead-io/stead/nodesvc/internal/endpoint"
	"github.com/stead-io/stead/nodesvc/internal/hosting/stall"
)

// HangTimeMin is for how long the health check of a program that hangs stays unanswered, unless StartTimeout is longer. Only tests change it.
var HangTimeMin = time.Minute

// watchStalls begins to follow the requests of a program that is ready. With a health check, a program that hangs is killed. The
// activation then ends as after a crash.
func (a *activation) watchStalls() {
	hangTime := max(HangTimeMin, a.config.StartTimeout)
	a.stalls = stall.New(stall.Config{Deadline: a.keeper.responseDeadline, HangTime: hangTime, IsHeldUp: a.files.isCutting})
	if a.recipe.HealthPath == "" {
		return
	}
	a.keeper.life.running.Go(func() {
		if a.stalls.AwaitHang(a.stopping, a.program.Responds) {
			a.program.Abort(fmt.Errorf("it was killed because it hung: requests timed out, and GET %s got no response for %v", a.recipe.HealthPath, hangTime))
		}
	})
}

// responseDeadline is not known for a request with a long body. Its proxy waits for as long as the body flows.
func (k *Keeper) responseDeadline(r *http.Request) (deadline time.Time, isKnown bool) {
	if r.ContentLength < 0 || r.ContentLength > endpoint.ShortBodyMax {
		return time.Time{}, false
	}
	return k.config.Node.Deadline(r)
}

// errHeld returns the error for a request that was held back, and has not reached the program.
func (a *activation) errHeld() error {
	if a.stopping.Err() != nil {
		return a.config.errStarting() // the next activation serves it
	}
	return api.NewProblem(api.CodeOwnerTimeout, "the key's program is still busy with earlier requests; nothing was sent")
}

// Dial connects to the program at a target when its listener has room. It calls dial, unless the port is in the program's own network.
func (k *Keeper) Dial(ctx context.Context, to upstream.Target, dial func() (net.Conn, error)) (net.Conn, error) {
	_, p := k.roster.withToken(string(to.Node))
	if p == nil {
		return nil, errCrashed
	}
	check := func() error {
		_, still := k.roster.withToken(string(to.Node))
		if still == nil { // another key's program may have the port by now
			return errCrashed
		}
		return nil
	}
	return p.Dial(ctx, to.Address, check, dial)
}
