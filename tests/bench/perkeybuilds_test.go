//go:build bench && linux

package bench

import (
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"testing"
	"time"

	"github.com/stead-io/stead/internal/nodecall"
	"github.com/stead-io/stead/tests/cluster"
)

var (
	perKeyRelease = flag.String("per-key-release", cluster.LastRelease, "the commit beside which programs are measured")
	perKeyTurns   = flag.Int("per-key-turns", 20, "turns of starts and of small requests")
	perKeyUpload  = flag.Int64("per-key-upload", 1e9, "bytes of the upload")
)

const (
	perKeyBatch = 100 // requests in a turn
	// helpedKeys is how many keys are awake on a node while the memory of their helpers is measured, which share some of it.
	helpedKeys = 20
)

// perKeySide is one way to run oneTenantMain.
type perKeySide struct {
	name  string
	run   perKeyRun
	url   string // of a key
	sleep func()
	wake  func()
}

// TestPerKey measures a program alone, behind the last release, and behind today's sidecars with each kind of isolation, in turns.
func TestPerKey(t *testing.T) {
	side := func(name string, r perKeyRun) *perKeySide {
		r.change(http.MethodPut, nodecall.KeyPath, "acme")
		return r.sideOf(name, "acme")
	}
	behind := func(name, binary string, flags ...string) *perKeySide {
		return side(name, startPerKey(t, &tenantsRun{}, binary, flags...))
	}
	today := cluster.Binary(t)
	sides := []*perKeySide{
		behind(*perKeyRelease, cluster.BinaryOf(t, *perKeyRelease)), behind("--no-isolation", today, "--no-isolation"),
		behind("--sandbox", today, "--sandbox", "--no-isolation"),
		behind("and --confine", today, "--sandbox", "--confine"), behind("and --more-ports", today, "--sandbox", "--confine", "--more-ports"),
		behind("the default", today), side("an image", newTenantImage(t).start(today)),
	}
	small := perKeyTable{sides: append(sides, startAlone(sides[0].run))}
	small.addHead("p50 in ms")
	small.compareSmall()
	helpers, kernel := []any{"reaper and bwrap, KiB of PSS"}, []any{"the kernel, KiB for an awake key"}
	for _, side := range sides {
		kernel = append(kernel, side.run.wakeHelpedKeys())
		helpers = append(helpers, side.run.helperMemory())
	}
	small.add(append(helpers, "")...)
	small.add(append(kernel, "")...)
	small.print("A program behind a proxy and sidecars with two replicas; one client. Ratios are to the first column")
}

// TestPerKeyDefaults compares the builds on three nodes, each with its default replicas and isolation, and the program alone.
func TestPerKeyDefaults(t *testing.T) {
	var table perKeyTable
	for i, binary := range []string{cluster.BinaryOf(t, *perKeyRelease), cluster.Binary(t)} {
		run := startPerKeyOn(t, &tenantsRun{}, binary, []string{"n1", "n2", "n3"})
		run.change(http.MethodPut, nodecall.KeyPath, "acme")
		table.sides = append(table.sides, run.sideOf([]string{*perKeyRelease, "today"}[i], "acme"))
	}
	builds := table.sides
	table.sides = append(table.sides, startAlone(builds[0].run))
	table.addHead("p50 in ms")
	table.compareSmall()
	table.print("A program behind a proxy and three sidecars, with each build's defaults; one client. Ratios are to the first column")
	compareLargeFiles(builds)
}

// sideOf returns the side of a key that exists.
func (r perKeyRun) sideOf(name, key string) *perKeySide {
	r.send(http.MethodPost, key)
	return &perKeySide{
		name:  name,
		run:   r,
		url:   r.urlOf(key),
		sleep: func() { r.change(http.MethodPost, nodecall.KeyRestartPath, key) },
		wake:  func() { r.send(http.MethodGet, key) },
	}
}

func (p *perKeyTable) compareSmall() {
	p.compare("start and first response", *perKeyTurns, 1, func(s *perKeySide) { s.sleep() }, func(s *perKeySide) error { s.wake(); return nil })
	p.compare("read of a small file", *perKeyTurns, perKeyBatch, nil, func(s *perKeySide) error { return s.run.request(http.MethodGet, s.url) })
	p.compare("write of a small file", *perKeyTurns, perKeyBatch, nil, func(s *perKeySide) error { return s.run.request(http.MethodPost, s.url) })
}

func compareLargeFiles(sides []*perKeySide) {
	large := perKeyTable{sides: sides}
	large.addHead("p50 in ms")
	does := func(key, method, what string) func(*perKeySide) error {
		return func(s *perKeySide) error { return s.run.request(method, s.run.urlOf(key)+"?do="+what) }
	}
	create := func(key string) func(*perKeySide) {
		return func(s *perKeySide) { s.run.change(http.MethodPut, nodecall.KeyPath, key) }
	}
	large.compare("write of 48 MiB, left open", 1, 1, create("open"), does("open", http.MethodPost, "open"))
	large.compare("download of 16 MiB beside it", 3, 1, nil, does("open", http.MethodGet, "download"))
	for _, side := range sides {
		create("many")(side)
	}
	large.compare("write of 5,000 files", 10, 1, nil, does("many", http.MethodPost, "files"))
	large.compare("start beside these 50,000", 3, 1, func(s *perKeySide) { s.run.change(http.MethodPost, nodecall.KeyRestartPath, "many") }, does("many", http.MethodGet, ""))
	large.compare("small write beside them", 3, 20, nil, does("many", http.MethodPost, ""))
	large.compare(fmt.Sprintf("upload of %d MB", *perKeyUpload/1e6), 1, 1, create("upload"), func(s *perKeySide) error {
		response, err := http.Post(s.run.urlOf("upload")+"?do=upload", "", io.LimitReader(rand.NewChaCha8([32]byte{}), *perKeyUpload))
		if err == nil && (response.Body.Close() != nil || response.StatusCode != http.StatusOK) {
			err = fmt.Errorf("status %d", response.StatusCode)
		}
		for _, node := range s.run.nodes { // so that their stores take no time from the next side
			node.Kill()
		}
		return err
	})
	large.print("Large files, and many")
}

func (r perKeyRun) urlOf(key string) string { return "http://" + r.ProxyAddrs[0] + "/tenants/" + key }

// startAlone returns the side without Stead.
func startAlone(r perKeyRun) *perKeySide {
	self, _ := os.Executable() // startPerKey has checked it
	address, dir := cluster.FreeAddress(r.t), r.t.TempDir()
	s := &perKeySide{name: "alone", run: r, url: "http://" + address, sleep: func() {}}
	r.t.Cleanup(func() { s.sleep() })
	s.wake = func() {
		program := exec.Command(self, address, dir)
		program.Env = []string{roleVariable + "=" + roleOneTenant}
		if err := program.Start(); err != nil {
			r.t.Fatal(err)
		}
		s.sleep = func() { _, _ = program.Process.Kill(), program.Wait() }
		r.await("programs to start", time.Millisecond, func() int { return map[bool]int{false: 1}[r.request(http.MethodGet, s.url) == nil] })
	}
	return s
}

// wakeHelpedKeys returns by how many KiB each has raised the memory of the kernel that cannot be reclaimed.
func (r perKeyRun) wakeHelpedKeys() int {
	kernelMemory := func() (sum float64) {
		for _, name := range []string{"SUnreclaim", "Percpu", "KernelStack", "PageTables"} {
			sum += numberIn("/proc/meminfo", name)
		}
		return sum
	}
	before, woken := kernelMemory(), 0
	for ; r.nodes[0].metric(r.t, awakeMetric) < helpedKeys; woken++ {
		r.change(http.MethodPut, nodecall.KeyPath, tenantKey(woken))
		r.send(http.MethodGet, tenantKey(woken))
	}
	return int(kernelMemory()-before) / woken
}

// helperMemory returns what the processes between the first sidecar and a program take.
func (r perKeyRun) helperMemory() int {
	sum, size := 0, regexp.MustCompile(`\nPss: +(\d+)`)
	for pids := cluster.ChildrenOf(r.nodes[0].PID()); len(pids) > 0; pids = pids[1:] {
		text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/smaps_rollup", pids[0]))
		if children, match := cluster.ChildrenOf(pids[0]), size.FindSubmatch(text); len(children) > 0 && match != nil {
			kibibytes, _ := strconv.Atoi(string(match[1]))
			sum, pids = sum+kibibytes, append(pids, children...)
		}
	}
	return sum / helpedKeys
}

// perKeyTable has a column for each side.
type perKeyTable struct {
	figures
	sides []*perKeySide
}

func (p *perKeyTable) addHead(unit string) {
	head := []any{unit}
	for _, side := range p.sides {
		head = append(head, side.name)
	}
	p.add(head...)
}

// compare adds a row. In each turn, each side is prepared, unless that is nil, and does something count times. It returns the medians.
func (p *perKeyTable) compare(name string, turns, count int, prepare func(*perKeySide), do func(*perKeySide) error) (medians []time.Duration) {
	fmt.Println(name)
	times, errs := make([][]time.Duration, len(p.sides)), make([]error, len(p.sides))
	random := rand.New(rand.NewPCG(1, 1))
	for range turns {
		for _, i := range random.Perm(len(p.sides)) { // a side that always followed another one would meet what that has left to do
			side := p.sides[i]
			if prepare != nil {
				prepare(side)
			}
			for range count {
				began := time.Now()
				if err := do(side); err != nil {
					errs[i] = err
				}
				times[i] = append(times[i], time.Since(began))
			}
		}
	}
	row := []any{name}
	for i := range p.sides {
		medians = append(medians, quantile(times[i], 0.5))
		cell := fmt.Sprintf("%.2f (%.2f)", medians[i].Seconds()*1000, medians[i].Seconds()/medians[0].Seconds())
		if errs[i] != nil {
			cell += fmt.Sprintf(" FAILED: %.20s", errs[i])
		}
		row = append(row, cell)
	}
	p.add(row...)
	return medians
}

// addDifferences adds a row with what each median has above the first.
func (p *perKeyTable) addDifferences(medians []time.Duration) {
	row := []any{"ms more"}
	for _, median := range medians {
		row = append(row, fmt.Sprintf("%+.2f", (median-medians[0]).Seconds()*1000))
	}
	p.add(row...)
}
