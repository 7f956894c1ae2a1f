//go:build bench && linux

package bench

import (
	"flag"
	"fmt"
	"log"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/nodesvc/sidecar"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

var (
	perKeySizes = flag.String("per-key", "1000,10000,100000", "numbers of sleeping keys per node; a run with none comes first")
	perKeyAwake = flag.Int("per-key-awake", 500, "keys that are awake at once on one node")
)

const (
	// roleOneTenant is a program for one tenant. Its arguments are address and directory.
	roleOneTenant = "one tenant"
	awakeMetric   = "stead_sidecar_programs_awake"
	perKeyTurns   = 20
	perKeyBatch   = 100 // requests in a turn
)

// oneTenantMain writes a small file for POST, and reads it for GET.
func oneTenantMain() {
	path := filepath.Join(os.Args[2], "note")
	routes := http.NewServeMux() // gRPC has routes in the default one, with which these conflict
	routes.HandleFunc("POST /", func(w http.ResponseWriter, _ *http.Request) {
		if err := os.WriteFile(path, []byte(time.Now().String()), 0o600); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
		}
	})
	routes.HandleFunc("GET /", func(w http.ResponseWriter, _ *http.Request) {
		note, _ := os.ReadFile(path) // a new key has none
		_, _ = w.Write(note)
	})
	log.Fatal(http.ListenAndServe(os.Args[1], routes))
}

// TestPerKey compares a program that runs once for each key with the same program alone, and measures what sleeping keys cost.
func TestPerKey(t *testing.T) {
	table := newTenantsTable(t, *perKeySizes)
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	var empty tenantsMemory
	var turns figures
	for _, size := range table.sizes {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			r := perKeyRun{&tenantsRun{table: table, perNode: size}, self, nil}
			r.tenantsCluster = startTwoNodes(t, cluster.Binary(t), size, r.startNode)
			if r.view, err = r.Client.Ring(t.Context()); err != nil {
				t.Fatal(err)
			}
			began := time.Now()
			r.forEachTenant("keys to create", func(key string) { r.change(http.MethodPut, sidecar.KeyPath, key) })
			r.noteOfDatabases("creation, keys/s", "%.0f", float64(r.tenants)/time.Since(began).Seconds())
			r.awaitQuietStores()
			r.measureIdle(&empty)
			if size == 0 {
				turns = r.compareWithAlone()
			} else {
				r.measureWaking()
				r.measureFailOver(r.nodes[0])
			}
		})
	}
	turns.print("A program behind a proxy and sidecars with two replicas, and alone; one client")
	table.print("keys per node", "Sleeping keys on two sidecars with two replicas; figures are for one sidecar")
}

type perKeyRun struct {
	*tenantsRun
	program string
	view    *ring.View
}

func (r perKeyRun) startNode(t *testing.T, c *cluster.Cluster, id string) *tenantsNode {
	n := &tenantsNode{admin: cluster.FreeAddress(t), store: t.TempDir()}
	n.Process = cluster.Run(t, id, cluster.Binary(t), "sidecar", "--id", id, "--listen", cluster.FreeAddress(t), "--admin-listen", n.admin,
		"--control", c.APIs[0], "--data-dir", n.store, "--per-key", "--idle", "10m", "--awake-max", fmt.Sprint(*perKeyAwake),
		"--env", roleVariable+"="+roleOneTenant, "--", r.program, "127.0.0.1:{port}", "{data}")
	return n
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

// startAlone starts the program without Stead. It returns its URL once it has responded.
func (r perKeyRun) startAlone(dir string) (url string, stop func()) {
	address := cluster.FreeAddress(r.t)
	program := exec.Command(r.program, address, dir)
	program.Env = []string{roleVariable + "=" + roleOneTenant}
	if err := program.Start(); err != nil {
		r.t.Fatal(err)
	}
	stop = func() { _, _ = program.Process.Kill(), program.Wait() }
	r.t.Cleanup(stop)
	r.await("programs to start", time.Millisecond, func() int {
		if r.request(http.MethodGet, "http://"+address) != nil {
			return 1
		}
		return 0
	})
	return "http://" + address, stop
}

// compareWithAlone starts the program, and sends it requests, with and without Stead in turns.
func (r perKeyRun) compareWithAlone() (table figures) {
	const key = "acme"
	r.change(http.MethodPut, sidecar.KeyPath, key)
	r.send(http.MethodPost, key)
	table.add("p50 in ms", "alone", "Stead", "added", "ratio", "CPU of both sidecars, ms")
	compare := func(name string, count int, prepare, alone, ours func()) {
		var times [2][]time.Duration
		var cpu time.Duration
		for range perKeyTurns {
			for side, do := range []func(){alone, ours} {
				prepare()
				before := workOf(r.t, r.nodes[0].Process, r.nodes[1].Process)
				for range count {
					began := time.Now()
					do()
					times[side] = append(times[side], time.Since(began))
				}
				cpu += time.Duration(side) * workOf(r.t, r.nodes[0].Process, r.nodes[1].Process).since(before).cpu
			}
		}
		without, with := quantile(times[0], 0.5).Seconds()*1000, quantile(times[1], 0.5).Seconds()*1000
		twoDigits := func(value float64) string { return fmt.Sprintf("%.2f", value) }
		table.add(name, twoDigits(without), twoDigits(with), twoDigits(with-without), twoDigits(with/without),
			twoDigits(cpu.Seconds()*1000/float64(len(times[1]))))
	}
	dir, url, stop := r.t.TempDir(), "", func() {}
	compare("start and first response", 1, func() { stop(); r.change(http.MethodPost, sidecar.KeyRestartPath, key) },
		func() { url, stop = r.startAlone(dir) }, func() { r.send(http.MethodGet, key) })
	url, _ = r.startAlone(dir)
	for i, method := range []string{http.MethodGet, http.MethodPost} {
		compare([]string{"read", "write"}[i]+" of a small file", perKeyBatch, func() {}, func() {
			if err := r.request(method, url); err != nil {
				r.t.Error(err)
			}
		}, func() { r.send(method, key) })
	}
	return table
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
