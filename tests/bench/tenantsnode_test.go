//go:build bench && linux

package bench

import (
	"bufio"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/stead-io/stead/tests/cluster"
)

const (
	tenantsOpenFilesMax = 1024 // the limit of each sidecar
	openDatabasesMetric = "stead_sidecar_sqlite_open_databases"
)

// tenantsNode is a sidecar with SQLite files.
type tenantsNode struct {
	*cluster.Process
	admin        string // address
	files, store string // directories of the service and of the sidecar
}

// serviceCommand returns the command of a service that listens on an address, and has its databases in a directory.
type serviceCommand func(address, dir string) []string

// tenantsCommand runs tenantsMain.
func tenantsCommand(t *testing.T, template string) serviceCommand {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	return func(address, dir string) []string {
		return []string{"env", roleVariable + "=" + roleTenants, self, address, dir, template}
	}
}

func startTenantsNode(t *testing.T, c *cluster.Cluster, binary, id string, service serviceCommand) *tenantsNode {
	n, upstream := &tenantsNode{admin: cluster.FreeAddress(t), files: t.TempDir(), store: t.TempDir()}, cluster.FreeAddress(t)
	n.Process = cluster.Run(t, id, "sh", append([]string{"-c", fmt.Sprintf(`ulimit -n %d && exec "$@"`, tenantsOpenFilesMax), "sh",
		binary, "sidecar", "--id", id, "--listen", cluster.FreeAddress(t), "--admin-listen", n.admin, "--control", c.APIs[0],
		"--data-dir", n.store, "--sqlite", filepath.Join(n.files, "{key}.db"), "--health", "", "--upstream", upstream, "--"},
		service(upstream, n.files)...)...)
	return n
}

// metrics returns the sidecar's metrics without labels.
func (n *tenantsNode) metrics() (map[string]float64, error) { return metricsAt(n.admin) }

func metricsAt(admin string) (map[string]float64, error) {
	response, err := (&http.Client{Timeout: cluster.Timeout}).Get("http://" + admin + "/metrics")
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	values := make(map[string]float64)
	lines := bufio.NewScanner(response.Body)
	for lines.Scan() {
		name, text, _ := strings.Cut(lines.Text(), " ")
		if value, err := strconv.ParseFloat(text, 64); err == nil {
			values[name] = value
		}
	}
	return values, lines.Err()
}

// metric returns a metric that the sidecar must have.
func (n *tenantsNode) metric(t *testing.T, name string) float64 {
	t.Helper()
	values, err := n.metrics()
	value, found := values[name]
	if !found {
		t.Fatalf("%s has no metric %s: %v", n.Name, name, err)
	}
	return value
}

// liveHeap returns the bytes that survive a collection, which it derives from the collector's next goal. The garbage of requests for
// metrics starts the collections. The first one may have begun earlier, and the second one empties pools.
func (n *tenantsNode) liveHeap(t *testing.T) float64 {
	const collections = "go_gc_duration_seconds_count"
	for enough := n.metric(t, collections) + 2; n.metric(t, collections) < enough; {
	}
	return n.metric(t, "go_memstats_next_gc_bytes") / (1 + n.metric(t, "go_gc_gogc_percent")/100)
}

// databases counts the databases in the service's directory.
func (n *tenantsNode) databases(t *testing.T) (count int) {
	dir, err := os.Open(n.files)
	if err != nil {
		t.Fatal(err)
	}
	defer dir.Close()
	names, err := dir.Readdirnames(0)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		if strings.HasSuffix(name, ".db") {
			count++
		}
	}
	return count
}

// footprint returns the inodes and the bytes on disk below a directory.
func footprint(dir string) (inodes, bytes float64) {
	counted := make(map[uint64]bool) // the log and the store share files
	_ = filepath.Walk(dir, func(_ string, info fs.FileInfo, err error) error {
		if err != nil {
			return nil // it was deleted in the meantime
		}
		if stat := info.Sys().(*syscall.Stat_t); !counted[stat.Ino] {
			counted[stat.Ino] = true
			inodes++
			bytes += float64(stat.Blocks * 512)
		}
		return nil
	})
	return inodes, bytes
}
