//go:build e2e && linux

package programs

import (
	"context"
	"encoding/json"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

const (
	stepMax = 5 * time.Minute // ends a wait that hangs
)

// setup is what an operator types to run a program. In sidecar, {port} and {data} stand for the program's port and directory.
type setup struct{ control, proxy, sidecar []string }

// site is a program behind three sidecars, with two replicas and a proxy.
type site struct {
	*cluster.Cluster
	t      *testing.T
	binary string
	url    string // of the proxy
	nodes  []*cluster.Process
}

func startSite(t *testing.T, setup setup) *site {
	s := &site{t: t, binary: *binaryFlag}
	if s.binary == "" {
		s.binary = cluster.Binary(t)
	}
	files := t.TempDir()
	endOrphans(t)
	s.Cluster = cluster.Start(t, cluster.Options{RealTimers: true, Members: 1, State: api.StateManaged, Replicas: 2, Binary: s.binary,
		ControlArgs: append([]string{"--slots", "256", "--plan-delay", "100ms"}, setup.control...)})
	s.AddProxy(setup.proxy...)
	s.url = "http://" + s.ProxyAddrs[0]
	for _, id := range []string{"n1", "n2", "n3"} {
		s.startNode(id, filepath.Join(files, id), setup.sidecar)
	}
	s.Settle()
	return s
}

func (s *site) startNode(id, data string, flags []string) {
	if err := os.Mkdir(data, 0o700); err != nil {
		s.t.Fatal(err)
	}
	upstream := cluster.FreeAddress(s.t)
	_, port, _ := strings.Cut(upstream, ":")
	args := []string{"sidecar", "--id", id, "--listen", cluster.FreeAddress(s.t), "--control", s.APIs[0], "--data-dir", s.Dir(id),
		"--health", "", "--log-format", "json"}
	parts := strings.NewReplacer()
	if !slices.Contains(flags, "--per-key") {
		args, parts = append(args, "--upstream", upstream), strings.NewReplacer("{port}", port, "{data}", data)
	}
	for _, flag := range flags {
		args = append(args, parts.Replace(flag))
	}
	var node *cluster.Process
	if slices.Contains(flags, "--sandbox") { // PostgreSQL and Jupyter refuse to run as root
		node = s.RunUnprivileged(s.t, s.Dir(id), id, s.binary, args...)
	} else {
		node = s.Run(s.t, id, s.binary, args...)
	}
	s.t.Cleanup(func() { kill(node) })
	s.nodes = append(s.nodes, s.Adopt(node))
}

// kill kills a sidecar and the process groups of its programs.
func kill(node *cluster.Process) {
	groups := cluster.ChildrenOf(node.PID())
	for _, reaper := range groups {
		groups = append(groups, cluster.ChildrenOf(reaper)...)
	}
	node.Signal(syscall.SIGKILL)
	for _, group := range groups {
		_ = syscall.Kill(-group, syscall.SIGKILL) // it may have ended
	}
	node.Kill()
}

// endOrphans makes this process the parent of processes that outlive their program, and kills them at the end of the test.
// So tests of this package must not run in parallel.
func endOrphans(t *testing.T) {
	if err := unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		for _, pid := range cluster.ChildrenOf(os.Getpid()) {
			_ = syscall.Kill(pid, syscall.SIGKILL) // it may have ended
			_, _ = syscall.Wait4(pid, nil, 0, nil)
		}
	})
}

// stead runs a command of the operator.
func (s *site) stead(args ...string) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), stepMax)
	defer cancel()
	command := exec.CommandContext(ctx, s.binary, args...)
	command.Env = append(os.Environ(), s.Environment()...)
	if output, err := command.CombinedOutput(); err != nil {
		s.t.Fatalf("stead %v: %v\n%s", args, err, output)
	}
}

func (s *site) await(what string, reached func() bool) {
	s.t.Helper()
	if !wait.Within(stepMax, reached) {
		s.t.Fatalf("waited %v for %s", stepMax, what)
	}
}

// serves reports whether a node is the primary of any slot.
func (s *site) serves(node *cluster.Process) bool {
	feed, err := s.Client.Slots(s.t.Context())
	return err != nil || slices.ContainsFunc(feed.Slots, func(slot api.SlotConfig) bool { return string(slot.Primary) == node.Name })
}

// busiest returns the node that serves most of the writes, and its keys among them.
func (s *site) busiest(writes []write) (*cluster.Process, []string) {
	view, err := s.Client.Ring(s.t.Context())
	if err != nil {
		s.t.Fatal(err)
	}
	keys := make(map[string][]string) // by node, once for each write
	for _, w := range writes {
		_, _, primary, _ := view.Locate([]byte(w.key))
		keys[string(primary.ID)] = append(keys[string(primary.ID)], w.key)
	}
	node := slices.MaxFunc(s.nodes, func(a, b *cluster.Process) int { return len(keys[a.Name]) - len(keys[b.Name]) })
	return node, keys[node.Name]
}

// setAside counts the files that the sidecars have set aside.
func (s *site) setAside() (files int) {
	for _, node := range s.nodes {
		_ = filepath.WalkDir(filepath.Join(s.Dir(node.Name), "set-aside"), func(_ string, entry fs.DirEntry, err error) error {
			if err == nil && !entry.IsDir() { // the directory may be missing
				files++
			}
			return nil
		})
	}
	return files
}

// logWarnings logs each kind of warning and error of the sidecars once.
func (s *site) logWarnings() {
	var warnings tally
	for _, node := range s.nodes {
		for line := range strings.Lines(node.Output()) {
			var entry struct{ Level, Msg string }
			if json.Unmarshal([]byte(line), &entry) == nil && (entry.Level == "WARN" || entry.Level == "ERROR") {
				warnings.add(entry.Msg, node.Name+": "+line)
			}
		}
	}
	warnings.log(s.t, "warned")
}
