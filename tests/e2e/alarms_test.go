//go:build e2e

package e2e

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

// TestReservations runs examples/reservations-python, and kills the node that has a seat's reservation. Another one ends it.
func TestReservations(t *testing.T) {
	t.Parallel()
	packages, err := filepath.Abs("../../api/python")
	if err != nil {
		t.Fatal(err)
	}
	const seconds = 5
	dev(t, func(stdout *bufio.Reader, _ string) {
		summary := readSummary(t, stdout)
		send := func(method, seat, want string) (node string) {
			t.Helper()
			got := must(t, method, summary.Proxies[0].URL+"/hamlet/"+seat, nil, "Stead-Show", "node")
			if got.status != http.StatusOK || want != "" && string(got.body) != want+"\n" {
				t.Fatalf("%s %s: %d %s, want %s", method, seat, got.status, got.body, want)
			}
			return got.header.Get("Stead-Node")
		}
		begun := time.Now()
		owner := send("POST", "7", "{'7': 'reserved'}")
		send("POST", "8", "{'7': 'reserved', '8': 'reserved'}")
		send("PUT", "8", "{'7': 'reserved', '8': 'sold'}")
		for _, node := range summary.Nodes {
			if node.ID == owner {
				if err := syscall.Kill(node.PID, syscall.SIGKILL); err != nil {
					t.Fatal(err)
				}
			}
		}
		if took := time.Since(begun); took >= seconds*time.Second {
			t.Logf("the reservation may have ended before the node: it took %v to kill that", took)
		}
		wait.NoError(t, func() error {
			got, err := try(t.Context(), "GET", summary.Proxies[0].URL+"/hamlet/", nil, "Stead-Show", "node")
			if err != nil || string(got.body) != "{'8': 'sold'}\n" {
				return fmt.Errorf("seat 7 is still reserved: %d %s, %v", got.status, got.body, err)
			}
			if next := got.header.Get("Stead-Node"); next == owner {
				t.Errorf("%s still serves the show", next)
			}
			return nil
		})
		if took := time.Since(begun); took < seconds*time.Second {
			t.Errorf("the reservation has ended after %v", took)
		}
	}, "--output=json", "--memory-state", "--keys", "path:/{key}/", "--", "env", "PYTHONPATH="+packages,
		"python3", "../../examples/reservations-python/app.py", "{port}", fmt.Sprint(seconds))
}

// TestReservationsMove: slots move while their service schedules alarms in its requests, each of which ends a reservation at once. No
// request fails, and no reservation stays.
func TestReservationsMove(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := cluster.Start(t, cluster.Options{
		Members: 1, Proxies: 1, State: api.StateManaged, Replicas: 2,
		ControlArgs: []string{"--keys", "path:/{key}/", "--slots", "256", "--plan-delay", "100ms"},
	})
	for _, id := range []string{"a1", "a2", "a3"} {
		startStateful(t, c, id, "sh", "-c", "PYTHONPATH=../../api/python exec python3 ../../examples/reservations-python/app.py $0 0")
	}
	c.Settle()
	load := &keyWriters{t: t, proxy: c.ProxyAddrs[0], method: http.MethodPost, path: "/t%d/7", body: func(int, int) string { return "" }}
	load.start()
	moveAll(c, t, "a1")
	load.end()
	for key := range load.acknowledged {
		c.Await(fmt.Sprintf("the end of the reservation of t%d", key), func(context.Context) bool {
			status, seats := sendTo(t, http.MethodGet, fmt.Sprintf("http://%s/t%d/", c.ProxyAddrs[0], key), "")
			return status == http.StatusOK && seats == "{}\n"
		})
	}
}

// TestAlarmsPage runs the requests of docs/services/alarms.md that go through a proxy.
func TestAlarmsPage(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.Options{Members: 1, Proxies: 1, Nodes: 1, State: api.StateManaged, Replicas: 1, ControlArgs: []string{"--slots", "256"}})
	must(t, http.MethodPut, "http://"+c.ProxyAddrs[0]+"/kv/greeting", []byte("hello"))
	replace := strings.NewReplacer("127.0.0.11:8080", c.ProxyAddrs[0], "curl ", "curl -sS --fail ")
	ran := 0
	for _, block := range blocks(t, "docs/services/alarms.md") {
		if !strings.Contains(block.script, "/.stead/alarms") {
			continue
		}
		ran++
		output, err := exec.Command("sh", "-ec", replace.Replace(block.script)).CombinedOutput()
		if err != nil || !strings.Contains(string(output), `"name":"evening"`) {
			t.Errorf("line %d: %v\n%s\n%s", block.line, err, block.script, output)
		}
	}
	if ran != 2 {
		t.Errorf("%d blocks were found, want 2", ran)
	}
}

// alarmKeys is how many keys have alarms.
const alarmKeys = 30

// scheduleNotes has each tenant get a note in a while, through a proxy. Another one, in a year, shows whether alarms are there.
func scheduleNotes(t *testing.T, proxy string, delay time.Duration) {
	t.Helper()
	for key := range alarmKeys {
		for name, seconds := range map[string]float64{"soon": delay.Seconds(), "in a year": 365 * 24 * 3600} {
			url := fmt.Sprintf("http://%s/.stead/alarms/%s?key=t%d", proxy, strings.ReplaceAll(name, " ", "%20"), key)
			body := fmt.Sprintf(`{"in": %g, "path": "/notes/t%d", "body": "%s"}`, seconds, key, name)
			if status, response := sendTo(t, http.MethodPut, url, body); status != http.StatusCreated {
				t.Fatalf("%s: %d %s", url, status, response)
			}
		}
	}
}

// awaitNotes waits until all tenants have the note, and checks that only the other alarm is left.
func awaitNotes(t *testing.T, c *cluster.Cluster) {
	t.Helper()
	for key := range alarmKeys {
		var list api.Alarms
		wait.NoError(t, func() error {
			status, response := sendTo(t, http.MethodGet, fmt.Sprintf("http://%s/.stead/alarms?key=t%d", c.ProxyAddrs[0], key), "")
			if list = (api.Alarms{}); status == http.StatusOK {
				if err := json.Unmarshal([]byte(response), &list); err != nil {
					t.Fatal(err)
				}
			}
			if len(list.Alarms) != 1 {
				return fmt.Errorf("t%d has the alarms %d %s", key, status, response)
			}
			return nil
		})
		if left := list.Alarms[0]; left.Name != "in a year" || left.Status != api.AlarmWaiting {
			t.Errorf("t%d still has %+v", key, left)
		}
		if status, notes := sendTo(t, http.MethodGet, fmt.Sprintf("http://%s/notes/t%d", c.ProxyAddrs[0], key), ""); status != http.StatusOK || !strings.HasPrefix(notes, "soon\n") {
			t.Errorf("t%d has the notes %d %q", key, status, notes)
		}
	}
}

// TestAlarmsOfHooks: alarms move with the slots of a service that exports and imports them, and are there after kill -9 and a restart.
func TestAlarmsOfHooks(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.Options{
		ClientAlarms: true, Members: 1, Proxies: 1, State: api.StateHooks,
		ControlArgs: []string{"--keys", "path:/notes/{key}", "--slots", "256", "--plan-delay", "100ms"},
	})
	startKeepingNotes(t, c, "h1", "hooks", "--hooks")
	other := startKeepingNotes(t, c, "h2", "hooks", "--hooks")
	c.Settle()
	scheduleNotes(t, c.ProxyAddrs[0], 2*time.Second)
	moveAll(c, t, "h1")
	awaitNotes(t, c)
	other.Kill() // it has the only copy
	other.Start()
	awaitNotes(t, c)
}

// TestAlarmsOfDatabases: after kill -9, other nodes send the alarms, and what the service writes then is in its databases.
func TestAlarmsOfDatabases(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.Options{
		ClientAlarms: true, Members: 1, Proxies: 1, State: api.StateManaged, Replicas: 2,
		ControlArgs: []string{"--keys", "path:/notes/{key}", "--slots", "256", "--plan-delay", "100ms"},
	})
	killed := startKeepingNotes(t, c, "s1", "notes-python", "--health", "", "--sqlite")
	startKeepingNotes(t, c, "s2", "notes-python", "--health", "", "--sqlite")
	c.Settle()
	scheduleNotes(t, c.ProxyAddrs[0], 2*time.Second)
	killed.Kill()
	awaitTakenOver(t, c, "s1")
	awaitNotes(t, c)
}

// startKeepingNotes starts an example that keeps notes, behind a sidecar. If the last flag is --sqlite, it gets the pattern of the databases.
func startKeepingNotes(t *testing.T, c *cluster.Cluster, id, example string, flags ...string) *cluster.Process {
	t.Helper()
	upstream, data := cluster.FreeAddress(t), t.TempDir()
	if flags[len(flags)-1] == "--sqlite" {
		flags = append(flags, filepath.Join(data, "{key}.db"))
	}
	app := filepath.Join("../../examples", example, "app.py")
	if _, err := os.Stat(app); err != nil {
		t.Fatal(err)
	}
	args := append([]string{"sidecar", "--id", id, "--listen", cluster.FreeAddress(t), "--control", c.APIs[0], "--data-dir", t.TempDir(),
		"--upstream", upstream}, flags...)
	return c.RunNode(t, id, cluster.Binary(t), append(args, "--", "python3", app, port(upstream), data)...)
}
