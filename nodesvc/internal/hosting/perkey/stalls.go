package perkey

import (
	"fmt"
	"net/http"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/endpoint"
	"github.com/stead-io/stead/nodesvc/internal/hosting/stall"
)

// HangTimeMin is for how long the health check of a program that hangs stays unanswered, unless StartTimeout is longer. Only tests change it.
var HangTimeMin = time.Minute

// watchStalls begins to follow the requests of a program that is ready. With a health check, a program that hangs is killed. The
// run then ends as after a crash.
func (r *run) watchStalls() {
	hangTime := max(HangTimeMin, r.config.StartTimeout)
	r.stalls = stall.New(stall.Config{Deadline: r.config.responseDeadline, HangTime: hangTime, IsHeldUp: r.files.isCutting})
	if r.recipe.HealthPath == "" {
		return
	}
	r.runner.life.running.Go(func() {
		if r.stalls.AwaitHang(r.stopping, r.program.Responds) {
			r.program.Abort(fmt.Errorf("it was killed because it hung: requests timed out, and GET %s got no response for %v", r.recipe.HealthPath, hangTime))
		}
	})
}

// errHeld returns the error for a request that was held back, and has not reached the program.
func (r *run) errHeld() error {
	if r.stopping.Err() != nil {
		return r.config.errStarting() // the next activation serves it
	}
	return api.NewProblem(api.CodeOwnerTimeout, "the key's program is still busy with earlier requests; nothing was sent")
}

// responseDeadline is not known for a request with a long body. Its proxy waits for as long as the body flows.
func (c *Config) responseDeadline(r *http.Request) (deadline time.Time, isKnown bool) {
	if r.ContentLength < 0 || r.ContentLength > endpoint.ShortBodyMax {
		return time.Time{}, false
	}
	return c.Node.Requests.Deadline(r)
}
