//go:build bench && linux

package bench

import (
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stead-io/stead/internal/nodecall"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

var (
	sizingSteps = flag.String("sizing", "100:20,1000:100,10000:200", "numbers of tenants, each with how many of them are awake; both must grow")
	sizingTime  = flag.Duration("sizing-time", 30*time.Second, "how long the awake tenants are used")
)

const (
	// An awake tenant gets a request every sizingInterval, and one in sizingWriteShare is a write.
	sizingInterval   = 2 * time.Second
	sizingWriteShare = 5
	sizingRecords    = "/api/collections/notes/records"
	sizingDomain     = ".localhost"
)

// TestSizing measures what a node needs for tenants of PocketBase, in sandboxes. Two nodes have two replicas, so each runs half of the
// tenants and stores all. Each tenant begins as a copy of an installation with one empty collection. The figures are the mean of the nodes,
// with their programs.
func TestSizing(t *testing.T) {
	r := startPocketBases(t)
	var table figures
	table.add("tenants", "awake", "requests/s", "sidecar, MB", "programs, MB", "disk, MB", "CPU, % of a core", "of that, the sidecar")
	for step := range strings.SplitSeq(*sizingSteps, ",") {
		var tenants, awake int
		if _, err := fmt.Sscanf(step, "%d:%d", &tenants, &awake); err != nil || awake > tenants || tenants < r.tenants {
			t.Fatalf("cannot use the step %q of -sizing", step)
		}
		r.growTo(tenants)
		table.add(r.measureSize(awake)...)
	}
	table.print("One of two nodes that run PocketBase for each tenant. Memory is PSS")
}

func startPocketBases(t *testing.T) perKeyRun {
	program, template := preparePocketBase(t)
	files, _ := filepath.Glob(template + "/*") // the pattern is valid
	cluster.Expose(t, append(files, program)...)

	binary := cluster.Binary(t)
	c := startTwoNodesWithRule(t, binary, 0, "host:{key}"+sizingDomain, func(t *testing.T, c *cluster.Cluster, id string) *tenantsNode {
		n := &tenantsNode{admin: cluster.FreeAddress(t), store: c.Dir(id)}
		n.Process = cluster.RunUnprivileged(t, n.store, id, binary,
			"sidecar", "--id", id, "--listen", cluster.FreeAddress(t), "--admin-listen", n.admin, "--control", c.APIs[0], "--data-dir", n.store,
			"--per-key", "--sandbox", "--idle", "1h", "--awake-max", "500", "--template", template,
			"--", program, "serve", "--dev=false", "--http", "127.0.0.1:{port}", "--dir", "{data}")
		return n
	})
	view, err := c.Client.Ring(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return perKeyRun{&tenantsRun{tenantsCluster: c}, view, binary}
}

// preparePocketBase builds PocketBase, and installs it in a template.
func preparePocketBase(t *testing.T) (program, template string) {
	shared := t.TempDir()
	program = filepath.Join(shared, "pocketbase")
	template = filepath.Join(shared, "template")
	build := exec.Command("go", "build", "-o", program)
	build.Dir = "../programs/testdata/pocketbase"
	if output, err := build.CombinedOutput(); err != nil {
		t.Fatalf("cannot build PocketBase: %v\n%s", err, output)
	}
	installPocketBase(t, program, template)
	return program, template
}

// installPocketBase makes a directory with a collection of notes, which anyone may read and add to.
func installPocketBase(t *testing.T, program, dir string) {
	const (
		user       = "ann@example.com"
		password   = "long enough"
		collection = `{"name": "notes", "listRule": "", "viewRule": "", "createRule": "", "fields": [{"name": "text", "type": "text"}]}`
	)
	if output, err := exec.Command(program, "superuser", "upsert", user, password, "--dev=false", "--dir", dir).CombinedOutput(); err != nil {
		t.Fatalf("cannot install PocketBase: %v\n%s", err, output)
	}
	address := cluster.FreeAddress(t)
	server := cluster.Run(t, "pocketbase", program, "serve", "--dev=false", "--http", address, "--dir", dir)
	defer server.Stop()
	var login struct{ Token string }
	wait.For(t, "PocketBase to start", func() bool {
		credentials := fmt.Sprintf(`{"identity": %q, "password": %q}`, user, password)
		response, err := sendJSON(http.DefaultClient, http.MethodPost, "http://"+address+"/api/collections/_superusers/auth-with-password", credentials)
		return err == nil && json.Unmarshal(response, &login) == nil
	})
	if _, err := sendJSON(http.DefaultClient, http.MethodPost, "http://"+address+"/api/collections", collection, "Authorization", login.Token); err != nil {
		t.Fatal(err)
	}
}

// growTo creates tenants until there are so many.
func (r perKeyRun) growTo(tenants int) {
	existing := r.tenants
	r.tenants = tenants
	r.forEachTenantAfter(existing, "tenants to create", func(key string) {
		r.change(http.MethodPut, nodecall.KeyPath, key)
	})
}

// measureSize uses the first tenants, and returns a row of the table.
func (r perKeyRun) measureSize(awake int) []any {
	for number := 1; number <= awake; number++ {
		r.useNotes(number, true)
	}
	for _, n := range r.nodes {
		r.await("directories to audit", time.Second, func() int { return int(n.metric(r.t, "stead_sidecar_audit_waiting")) })
	}
	r.awaitQuietStores()

	before := r.resources()
	began := time.Now()
	rounds := int(*sizingTime / sizingInterval)
	var users sync.WaitGroup
	for number := 1; number <= awake; number++ {
		users.Go(func() {
			first := began.Add(sizingInterval * time.Duration(number) / time.Duration(awake))
			for round := range rounds {
				time.Sleep(time.Until(first.Add(time.Duration(round) * sizingInterval)))
				r.useNotes(number, (number+round)%sizingWriteShare == 0)
			}
		})
	}
	users.Wait()
	seconds := time.Since(began).Seconds()
	after := r.resources()

	nodes := float64(len(r.nodes))
	sidecarCPU := (after.sidecarCPU - before.sidecarCPU).Seconds() / seconds
	programsCPU := (after.programsCPU - before.programsCPU).Seconds() / seconds
	row := []any{r.tenants, awake, fmt.Sprintf("%.0f", float64(awake*rounds)/seconds)}
	for _, sum := range []float64{after.sidecarBytes / 1e6, after.programsBytes / 1e6, r.diskBytes() / 1e6, 100 * (sidecarCPU + programsCPU), 100 * sidecarCPU} {
		row = append(row, fmt.Sprintf("%.0f", sum/nodes))
	}
	return row
}

// useNotes adds a note to a tenant, or lists its notes.
func (r perKeyRun) useNotes(number int, isWrite bool) {
	method, body := http.MethodGet, ""
	if isWrite {
		method, body = http.MethodPost, fmt.Sprintf(`{"text": %q}`, strings.Repeat("note ", 40))
	}
	host := tenantKey(number) + sizingDomain
	if _, err := sendJSON(r.client, method, "http://"+r.ProxyAddrs[0]+sizingRecords, body, "Host", host); err != nil {
		r.t.Errorf("%s: %v", host, err)
	}
}

// sendJSON returns the body of a response with status 200. header has pairs of names and values.
func sendJSON(client *http.Client, method, url, body string, header ...string) ([]byte, error) {
	request, err := http.NewRequest(method, url, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header.Set("Content-Type", "application/json")
	for i := 0; i < len(header); i += 2 {
		request.Header.Set(header[i], header[i+1])
	}
	request.Host = request.Header.Get("Host")
	response, err := client.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	content, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%d %s", response.StatusCode, content)
	}
	return content, err
}

// resources are what all nodes use. The programs include their reapers and sandboxes.
type resources struct {
	sidecarBytes, programsBytes float64
	sidecarCPU, programsCPU     time.Duration
}

func (r perKeyRun) resources() (f resources) {
	memoryOf := func(pid int) float64 { return 1024 * numberIn(fmt.Sprintf("/proc/%d/smaps_rollup", pid), "Pss") }
	for _, n := range r.nodes {
		f.sidecarBytes += memoryOf(n.PID())
		f.sidecarCPU += cpuOf(r.t, n.PID())
		for pids := cluster.ChildrenOf(n.PID()); len(pids) > 0; pids = pids[1:] {
			f.programsBytes += memoryOf(pids[0])
			f.programsCPU += cpuOf(r.t, pids[0])
			pids = append(pids, cluster.ChildrenOf(pids[0])...)
		}
	}
	return f
}

// diskBytes returns what the data directories of all nodes take.
func (r perKeyRun) diskBytes() (sum float64) {
	for _, n := range r.nodes {
		_, bytes := footprint(n.store)
		sum += bytes
	}
	return sum
}
