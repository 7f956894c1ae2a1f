package perkey

import (
	"fmt"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/hosting/stall"
)

// HangTimeMin is for how long the health check of a program that hangs stays unanswered, unless StartTimeout is longer. Only tests change it.
var HangTimeMin = time.Minute

// watchStalls begins to follow the requests of a program that is ready. With a health check, a program that hangs is killed. The
// activation then ends as after a crash.
func (a *activation) watchStalls() {
	hangTime := max(HangTimeMin, a.config.StartTimeout)
	a.stalls = stall.New(stall.Config{Deadline: a.config.responseDeadline, HangTime: hangTime, IsHeldUp: a.files.isCutting})
	if a.recipe.HealthPath == "" {
		return
	}
	a.keeper.life.running.Go(func() {
		if a.stalls.AwaitHang(a.stopping, a.program.Responds) {
			a.program.Abort(fmt.Errorf("it was killed because it hung: requests timed out, and GET %s got no response for %v", a.recipe.HealthPath, hangTime))
		}
	})
}

// errHeld returns the error for a request that was held back, and has not reached the program.
func (a *activation) errHeld() error {
	if a.stopping.Err() != nil {
		return a.config.errStarting() // the next activation serves it
	}
	return api.NewProblem(api.CodeOwnerTimeout, "the key's program is still busy with earlier requests; nothing was sent")
}
