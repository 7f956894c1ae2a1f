//go:build bench && linux

package bench

import (
	"flag"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/nodecall"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

var (
	perKeySizes = flag.String("per-key", "1000,10000,100000", "numbers of sleeping keys per node; a run with none comes first")
	perKeyAwake = flag.Int("per-key-awake", 500, "keys that are awake at once on one node")
)

const awakeMetric = "stead_sidecar_programs_awake"

// TestPerKeySleeping measures what sleeping keys cost.
func TestPerKeySleeping(t *testing.T) {
	table := newTenantsTable(t, *perKeySizes)
	var empty tenantsMemory
	for _, size := range table.sizes {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			r := startPerKey(t, &tenantsRun{table: table, perNode: size}, cluster.Binary(t))
			began := time.Now()
			r.forEachTenant("keys to create", func(key string) { r.change(http.MethodPut, nodecall.KeyPath, key) })
			r.noteOfDatabases("creation, keys/s", "%.0f", float64(r.tenants)/time.Since(began).Seconds())
			r.awaitQuietStores()
			r.measureIdle(&empty)
			if size > 0 {
				r.measureUsage()
				r.measureDirectories()
				r.measureWaking()
				r.measureFailOver(r.nodes[0])
			}
		})
	}
	table.print("keys per node", "Sleeping keys on two sidecars with two replicas; figures are for one sidecar")
}

type perKeyRun struct {
	*tenantsRun
	view   *ring.View
	binary string
}

// startPerKey starts two unprivileged sidecars that run oneTenantMain.
func startPerKey(t *testing.T, run *tenantsRun, binary string, flags ...string) perKeyRun {
	return startPerKeyOn(t, run, binary, []string{"n1", "n2"}, flags...)
}

func startPerKeyOn(t *testing.T, run *tenantsRun, binary string, ids []string, flags ...string) perKeyRun {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cluster.Expose(t, self)
	run.tenantsCluster = startTenantNodes(t, binary, run.perNode, tenantsRule, func(t *testing.T, c *cluster.Cluster, id string) *tenantsNode {
		n := &tenantsNode{admin: cluster.FreeAddress(t), store: c.Dir(id)}
		if run.disk != "" {
			cluster.SmallDisk(t, n.store, run.disk)
		}
		n.Process = cluster.RunUnprivileged(t, n.store, id, binary, slices.Concat([]string{
			"sidecar", "--id", id, "--listen", cluster.FreeAddress(t), "--admin-listen", n.admin, "--control", c.APIs[0], "--data-dir", n.store,
			"--per-key", "--idle", "10m", "--awake-max", fmt.Sprint(*perKeyAwake), "--env", roleVariable + "=" + roleOneTenant,
		}, flags, []string{"--", self, "127.0.0.1:{port}", "{data}"})...)
		return n
	}, ids...)
	view, err := run.Client.Ring(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return perKeyRun{run, view, binary}
}

// change creates or restarts a key.
func (r perKeyRun) change(method, path, key string) {
	_, _, primary, _ := r.view.Locate([]byte(key))
	var err error
	wait.Within(wait.Limit, func() bool {
		err = r.request(method, "http://"+primary.Address+path+"?key="+key, api.HeaderActor, "benchmark")
		return err == nil || !strings.Contains(err.Error(), string(api.CodeNotOwner)) // a new node learns of its slots after the proxy
	})
	if err != nil {
		r.t.Errorf("%s %s of %s: %v", method, path, key, err)
	}
}

// measureUsage times the usage of all keys as CSV. The keys are new, so the nodes send 31 days of each, and the command prints one.
func (r perKeyRun) measureUsage() {
	command := exec.Command(cluster.Binary(r.t), "keys", "usage", "-o", "csv", "--from", time.Now().UTC().AddDate(0, 0, -30).Format(time.DateOnly))
	command.Env = append(os.Environ(), r.Environment()...)
	began := time.Now()
	output, err := command.Output()
	rows := strings.Count(string(output), "\n") - 1
	if err != nil || rows < r.tenants {
		r.t.Errorf("the usage has %d rows for %d keys: %v", rows, r.tenants, err)
	}
	r.note("a month's usage of both nodes as CSV: s / rows", "%.1f / %d", time.Since(began).Seconds(), rows)
}

// measureDirectories measures what a key without files takes on its node, beside the store.
func (r perKeyRun) measureDirectories() {
	var bytes, inodes float64
	slots, _ := filepath.Glob(r.nodes[0].store + "/keys/*/*")
	for _, dir := range slots {
		_ = filepath.Walk(dir, func(_ string, info os.FileInfo, err error) error {
			if err == nil {
				bytes, inodes = bytes+float64(512*info.Sys().(*syscall.Stat_t).Blocks), inodes+1
			}
			return nil
		})
	}
	r.note("an empty key's directory: bytes / inodes", "%.0f / %.1f", bytes/float64(len(slots)), inodes/float64(len(slots)))
}

// measureWaking wakes keys of the second node that have never run.
func (r perKeyRun) measureWaking() {
	var times []time.Duration
	for _, key := range r.sampleOf(r.nodes[1], *perKeyAwake) {
		began := time.Now()
		r.send(http.MethodPost, key)
		times = append(times, time.Since(began))
	}
	r.note("first write of a key: p50 / last, ms", "%s / %s", milliseconds(quantile(times, 0.5)), milliseconds(quantile(times, 1)))
	used := measureFrom(r.t, []*cluster.Process{r.nodes[1].Process})
	time.Sleep(*tenantsIdle)
	r.note("then: awake keys / CPU, % of a core", "%.0f / %.1f", r.nodes[1].metric(r.t, awakeMetric), 100*used.shares(r.t)[0])
}
