//go:build bench && linux

package bench

import (
	"flag"
	"fmt"
	"net"
	"net/http"
	"os/exec"
	"testing"
	"time"

	"github.com/stead-io/stead/tests/cluster"
)

var largeDatabase = flag.Int("large-database", 1024, "size of each large database, in MB")

const (
	growthMB    = 32  // what testdata/visits.py adds for a PUT
	smallWrites = 300 // to each database
)

// largeRun has a small and a large database for each of sqliteHabits.
type largeRun struct {
	*tenantsCluster
	table figures
}

// TestLargeDatabases compares large databases with small ones, on two sidecars with two replicas.
func TestLargeDatabases(t *testing.T) {
	r := largeRun{tenantsCluster: startTenantsCluster(t, cluster.Binary(t), func(address, dir string) []string {
		_, port, _ := net.SplitHostPort(address) // the address is valid
		return []string{"python3", "testdata/visits.py", port, dir}
	}, 0)}
	r.table.add("figure", "value")
	for _, habit := range sqliteHabits {
		r.measureGrowth(habit)
		r.measureSmallWrites(habit)
	}
	r.awaitQuietStores()
	r.note("resident memory of a sidecar, MB", "%.0f",
		max(r.nodes[0].metric(t, "process_resident_memory_bytes"), r.nodes[1].metric(t, "process_resident_memory_bytes"))/1e6)
	r.measureAudit("kept-large")
	r.measureKill("kept-large")
	r.table.print(fmt.Sprintf("Two databases of %d MB on two sidecars with two replicas", *largeDatabase))
}

func (r *largeRun) note(row, format string, args ...any) {
	r.table.add(row, fmt.Sprintf(format, args...))
	fmt.Printf("%s: %s\n", row, fmt.Sprintf(format, args...))
}

// timed returns how long a request takes. It must succeed at once.
func (r *largeRun) timed(method, key string) time.Duration {
	began := time.Now()
	if err := r.try(method, key); err != nil {
		r.t.Fatalf("%s of %s: %v", method, key, err)
	}
	return time.Since(began)
}

func (r *largeRun) measureGrowth(habit string) {
	var times []time.Duration
	r.await("MB to write", 0, func() int {
		times = append(times, r.timed(http.MethodPut, habit+"-large"))
		return max(0, *largeDatabase-len(times)*growthMB)
	})
	r.note(fmt.Sprintf("%s connections: a transaction of %d MB, p50 / longest in s", habit, growthMB), "%.1f / %.1f",
		quantile(times, 0.5).Seconds(), quantile(times, 1).Seconds())
}

func (r *largeRun) measureSmallWrites(habit string) {
	r.awaitQuietStores()
	var small, large []time.Duration
	for range smallWrites {
		small, large = append(small, r.timed(http.MethodPost, habit+"-small")), append(large, r.timed(http.MethodPost, habit+"-large"))
	}
	r.note(habit+" connections: a small write, p50 / p99 / longest in ms", "%s / %s / %s",
		milliseconds(quantile(large, 0.5)), milliseconds(quantile(large, 0.99)), milliseconds(quantile(large, 1)))
	r.note(habit+" connections: its p50 / that of a small database", "%.2f", quantile(large, 0.5).Seconds()/quantile(small, 0.5).Seconds())
}

// measureAudit writes a key once all is audited, and waits for the audit of that write. Earlier builds have no audits.
func (r *largeRun) measureAudit(key string) {
	const waitingMetric = "stead_sidecar_audit_waiting"
	metrics, _ := r.nodes[0].metrics() // after an error, the next step fails
	if _, hasAudits := metrics[waitingMetric]; !hasAudits {
		return
	}
	sum := func(name string) float64 { return r.nodes[0].metric(r.t, name) + r.nodes[1].metric(r.t, name) }
	share := func(work func()) (seconds, percent float64) {
		began, before := time.Now(), sum("process_cpu_seconds_total")
		work()
		seconds = time.Since(began).Seconds()
		return seconds, 100 * (sum("process_cpu_seconds_total") - before) / seconds
	}
	began := time.Now()
	if output, err := exec.Command(cluster.Binary(r.t), "slots", "check", "--control", r.APIs[0]).CombinedOutput(); err != nil {
		r.t.Fatalf("%v: %s", err, output)
	}
	r.note("stead slots check, s", "%.0f", time.Since(began).Seconds())
	_, idle := share(func() { time.Sleep(10 * time.Second) })
	seconds, busy := share(func() {
		r.timed(http.MethodPost, key)
		r.await("writes that the metric lacks", time.Second, func() int { return max(0, 1-int(sum(waitingMetric))) })
		r.await("databases to audit", 2*time.Second, func() int { return int(sum(waitingMetric)) })
	})
	r.note("from a write until its audit has ended, s", "%.0f", seconds)
	r.note("CPU of both sidecars meanwhile / idle, % of a core", "%.1f / %.1f", busy, idle)
}

// measureKill kills the node of a key, and starts it again.
func (r *largeRun) measureKill(key string) {
	view, err := r.Client.Ring(r.t.Context())
	if err != nil {
		r.t.Fatal(err)
	}
	n := r.nodes[0]
	if _, _, primary, _ := view.Locate([]byte(key)); string(primary.ID) != n.Name {
		n = r.nodes[1]
	}
	r.timed(http.MethodPost, key)
	began := time.Now()
	n.Kill()
	r.send(http.MethodPost, key)
	r.note("kill -9 until the next write, s", "%.2f", time.Since(began).Seconds())
	began = time.Now()
	n.Start()
	awaitSettled(r.t, r.Client, len(r.nodes))
	r.note("return until the node has its slots, s", "%.1f", time.Since(began).Seconds())
	r.note("the first write after that, ms", "%s", milliseconds(r.timed(http.MethodPost, key)))
}
