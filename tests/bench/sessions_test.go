//go:build bench && linux

package bench

import (
	"bytes"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
)

var (
	sessionsRelease  = flag.String("sessions-release", cluster.LastRelease, "the commit beside which sessions are measured; empty: only a new cluster is")
	sessionsRequests = flag.Int("sessions-requests", 12_360, "requests that are measured")
	sessionsRate     = flag.Int("sessions-rate", 4, "requests in a second")
	sessionsPages    = flag.Int("sessions-pages", 7, "pages that each tenant has before")
)

const (
	sessionsTenants = 100
	// One request in sessionsPageShare sends a page, and the others a comment: 5.5 kB on average.
	sessionsPageShare   = 10
	sessionsPageSize    = 46_000
	sessionsCommentSize = 1_000
	// sessionsRest lets all programs end. Linux then adds what they have written to the count of their sidecar.
	sessionsRest = 45 * time.Second
)

// TestSessions counts the bytes that three nodes with two replicas write to their disks, with their programs and an archive in a directory.
// Each request goes to a random tenant, has random bytes, and replaces a session file. All clusters get the same requests at the same time.
func TestSessions(t *testing.T) {
	clusters := []*sessionsCluster{startSessions(t, "--keep-deleted 1h", cluster.Binary(t), "--keep-deleted", "1h")}
	if *sessionsRelease != "" {
		clusters = append(clusters, startSessions(t, *sessionsRelease, cluster.BinaryOf(t, *sessionsRelease)))
	}
	rows := make([][]any, len(clusters))
	var running sync.WaitGroup
	for i, c := range clusters {
		running.Go(func() { rows[i] = c.measure() })
	}
	running.Wait()

	var table figures
	table.add("", "requests/s", "MB sent", "MB written", "written / sent", "without the programs", "an idle node, kB/s")
	for _, row := range rows {
		table.add(row...)
	}
	table.print(fmt.Sprintf("%d requests to %d tenants", *sessionsRequests, sessionsTenants))
}

type sessionsCluster struct {
	*cluster.Cluster
	t     *testing.T
	name  string
	nodes []*cluster.Process
	noise *rand.ChaCha8
}

func startSessions(t *testing.T, name, binary string, flags ...string) *sessionsCluster {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	c := &sessionsCluster{t: t, name: name, noise: rand.NewChaCha8([32]byte{})}
	c.Cluster = cluster.Start(t, cluster.Options{RealTimers: true, Members: 1, Proxies: 1, State: api.StateManaged, Replicas: 2, Binary: binary,
		ControlArgs: []string{"--keys", "path:/tenants/{key}", "--plan-delay", "1s"}})
	program := []string{"--env", roleVariable + "=" + roleOneTenant, "--", self, "127.0.0.1:{port}", "{data}"}
	c.nodes = startArchivedNodes(t, c.Cluster, binary, 3, slices.Concat(flags, program))
	return c
}

// startArchivedNodes starts sidecars with --per-key, and an archive in a directory. The arguments end with the program.
func startArchivedNodes(t *testing.T, c *cluster.Cluster, binary string, count int, arguments []string) (nodes []*cluster.Process) {
	runStead(t, c, binary, "archive", "keygen", c.Dir("archive.key"))
	for i := range count {
		id := fmt.Sprint("n", i+1)
		args := slices.Concat([]string{
			"sidecar", "--id", id, "--listen", cluster.FreeAddress(t), "--control", c.APIs[0], "--data-dir", c.Dir(id),
			"--archive-key-file", c.Dir("archive.key"), "--per-key", "--create-on-request",
		}, arguments)
		nodes = append(nodes, c.RunNode(t, id, binary, args...))
	}
	c.Settle()
	if err := os.Mkdir(c.Dir("archive"), 0o700); err != nil {
		t.Fatal(err)
	}
	runStead(t, c, binary, "archive", "enable", "file://"+c.Dir("archive"))
	return nodes
}

// runStead runs a command against a cluster.
func runStead(t *testing.T, c *cluster.Cluster, binary string, args ...string) {
	command := exec.Command(binary, args...)
	command.Env = append(os.Environ(), c.Environment()...)
	if output, err := command.CombinedOutput(); err != nil {
		t.Fatalf("%v: %v: %s", args, err, output)
	}
}

// measure returns the cluster's row of the table.
func (c *sessionsCluster) measure() []any {
	for i := range sessionsTenants * *sessionsPages {
		c.send(i%sessionsTenants, true)
	}
	time.Sleep(sessionsRest)

	before, sent := c.written(), 0.0
	ownBefore := c.writtenByThreads()
	random := rand.New(c.noise)
	began := time.Now()
	pace := time.Tick(time.Second / time.Duration(*sessionsRate))
	for i := 0; i < *sessionsRequests; i++ {
		<-pace
		sent += c.send(random.IntN(sessionsTenants), i%sessionsPageShare == 0)
	}
	rate := float64(*sessionsRequests) / time.Since(began).Seconds() // a busy machine lowers it, which adds idle writes and wakes
	time.Sleep(sessionsRest)
	written := c.written() - before
	own := c.writtenByThreads() - ownBefore

	row := []any{c.name}
	for _, figure := range []float64{rate, sent / 1e6, written / 1e6, written / sent, own / sent, c.idleRate() / 1e3} {
		row = append(row, fmt.Sprintf("%.1f", figure))
	}
	return row
}

// send returns how many bytes it has sent.
func (c *sessionsCluster) send(tenant int, isPage bool) float64 {
	action, size := "visit", sessionsCommentSize
	if isPage {
		action, size = "publish", sessionsPageSize
	}
	body := make([]byte, size)
	_, _ = c.noise.Read(body) // never fails
	url := fmt.Sprintf("http://%s/tenants/%s?do=%s", c.ProxyAddrs[0], tenantKey(tenant), action)
	client := http.Client{Timeout: cluster.Timeout}
	response, err := client.Post(url, "application/octet-stream", bytes.NewReader(body))
	if err != nil {
		c.t.Errorf("%s: %v", c.name, err)
		return 0
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		c.t.Errorf("%s: %s: %s", c.name, url, response.Status)
	}
	return float64(size)
}

func (c *sessionsCluster) written() float64 { return float64(workOf(c.t, c.nodes...).written) }

// writtenByThreads is written without the sidecars' children.
func (c *sessionsCluster) writtenByThreads() (sum float64) {
	for _, node := range c.nodes {
		paths, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/io", node.PID()))
		for _, path := range paths {
			counts, _ := os.ReadFile(path)
			_, rest, _ := strings.Cut(string(counts), "\nwrite_bytes: ")
			var written float64
			if _, err := fmt.Sscan(rest, &written); err != nil {
				c.t.Errorf("%s: %v", path, err)
			}
			sum += written
		}
	}
	return sum
}

// idleRate returns the bytes that one node writes in a second. It is a median, because the last purge or round of the archive may be late.
func (c *sessionsCluster) idleRate() float64 {
	var rates []float64
	for range 5 {
		before, began := c.written(), time.Now()
		time.Sleep(10 * time.Second)
		rates = append(rates, (c.written()-before)/time.Since(began).Seconds())
	}
	return quantile(rates, 0.5) / float64(len(c.nodes))
}
