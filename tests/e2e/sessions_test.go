//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/tier"
)

// installPackages installs the npm packages of an example, with api/js as it is now.
func installPackages(t *testing.T, example string) (dir string) {
	t.Helper()
	dir, err := filepath.Abs(filepath.Join("../../examples", example))
	if err != nil {
		t.Fatal(err)
	}
	command := exec.Command("npm", "ci", "--no-audit", "--no-fund")
	command.Dir = dir
	if output, err := command.CombinedOutput(); err != nil {
		t.Fatalf("npm ci: %v\n%s", err, output)
	}
	return dir
}

// startStateful starts a node whose service keeps replicated state in memory. command gets the service's port as last argument.
func startStateful(t *testing.T, c *cluster.Cluster, id string, command ...string) *cluster.Process {
	t.Helper()
	return startStatefulWith(t, c, id, nil, command...)
}

// startStatefulWith does the same, with more flags for the sidecar.
func startStatefulWith(t *testing.T, c *cluster.Cluster, id string, flags []string, command ...string) *cluster.Process {
	t.Helper()
	upstream := cluster.FreeAddress(t)
	args := append([]string{"sidecar", "--id", id, "--listen", cluster.FreeAddress(t), "--control", c.APIs[0], "--data-dir", t.TempDir(),
		"--memory-state", "--health", "", "--upstream", upstream}, flags...)
	args = append(append(args, "--"), command...)
	return c.RunNode(t, id, cluster.Binary(t), append(args, port(upstream))...)
}

// awaitTakenOver waits until other nodes serve the slots of one that was killed.
func awaitTakenOver(t *testing.T, c *cluster.Cluster, killed api.NodeID) {
	t.Helper()
	c.Await("the slots to be taken over from "+string(killed), func(ctx context.Context) bool {
		feed, err := c.Client.Slots(ctx)
		return err == nil && !slices.ContainsFunc(feed.Slots, func(slot api.SlotConfig) bool { return slot.Primary == killed || slot.Primary == "" })
	})
}

// repeatedMax is how many requests of a visitor one killed node can interrupt: one, and the next if that reaches the node too.
const repeatedMax = 2

// visitor is a browser with a session. Each view must follow the last one that it has seen.
type visitor struct {
	client   *http.Client
	views    int    // of the last response
	failed   int    // requests since then, which may have counted
	errors   int    // all failed requests
	problem  string // of the last one
	repeated int    // requests that counted twice: a proxy sends a GET again if its node dies
}

func (v *visitor) fail(problem string) {
	v.failed++
	v.errors++
	v.problem = problem
}

// visit returns an error if views of the session are lost.
func (v *visitor) visit(url string) error {
	response, err := v.client.Get(url)
	if err != nil {
		v.fail(err.Error())
		return nil
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK {
		v.fail(fmt.Sprint(response.Status, " ", string(body), err))
		return nil
	}
	views, err := strconv.Atoi(strings.TrimSpace(strings.TrimPrefix(string(body), "view ")))
	if v.repeated += max(views-v.views-1-v.failed, 0); err != nil || views <= v.views || v.repeated > repeatedMax {
		return fmt.Errorf("%q after view %d, %d failed requests, %d repeated", body, v.views, v.failed, v.repeated)
	}
	v.views, v.failed = views, 0
	return nil
}

// TestSessionsSurvive: an Express app has its sessions in memory. A node joins and another is killed while visitors use them: no session is lost.
func TestSessionsSurvive(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	app := filepath.Join(installPackages(t, "sessions-express"), "app.js")
	c := cluster.Start(t, cluster.Options{
		Members: 1, Proxies: 1, State: api.StateManaged, Replicas: 2,
		ControlArgs: []string{"--keys", "cookie:stead-key", "--no-key", "sticky", "--slots", "256", "--plan-delay", "100ms"},
	})
	processes := make(map[api.NodeID]*cluster.Process)
	join := func(id api.NodeID) { processes[id] = startStateful(t, c, string(id), "node", app) }
	for _, id := range []api.NodeID{"s1", "s2", "s3"} {
		join(id)
	}
	c.Settle()

	url := "http://" + c.ProxyAddrs[0] + "/"
	stop := make(chan struct{})
	var running sync.WaitGroup
	visitors := make([]*visitor, 30)
	for i := range visitors {
		jar, _ := cookiejar.New(nil)
		v := &visitor{client: &http.Client{Jar: jar, Timeout: 20 * time.Second}}
		visitors[i] = v
		running.Go(func() {
			for {
				select {
				case <-stop:
					return
				case <-time.After(20 * time.Millisecond):
				}
				if err := v.visit(url); err != nil {
					t.Errorf("visitor %d: %v", i, err)
					return
				}
			}
		})
	}
	defer running.Wait()
	halt := sync.OnceFunc(func() { close(stop) })
	defer halt()

	join("s4")
	c.Settle()
	processes["s1"].Kill()
	awaitTakenOver(t, c, "s1")
	halt()
	running.Wait()

	views, failed := 0, 0
	for i, v := range visitors {
		views, failed = views+v.views, failed+v.errors
		if v.problem != "" {
			t.Logf("visitor %d: the last of %d failed requests: %.300s", i, v.errors, v.problem)
		}
		before := v.views
		if err := v.visit(url); err != nil || v.views == before {
			t.Errorf("visitor %d has lost the session: view %d, then %d, %v", i, before, v.views, err)
		}
	}
	t.Logf("%d sessions with %d views, %d requests failed", len(visitors), views, failed)
}
