//go:build e2e && linux

package baddays

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/tests/cluster"
)

const (
	machineCount = 3
	// patience is how long the cluster may take for one step.
	patience     = 2 * time.Minute
	pollInterval = 500 * time.Millisecond
)

// site is three machines and a proxy.
type site struct {
	*cluster.Cluster
	t         *testing.T
	victim    *machine // has c3 and n3
	machines  []*machine
	spareDisk string
	nodeFlags []string
}

func startSite(t *testing.T, victimLeads bool) *site {
	return startSiteOn(t, victimLeads, func() string { return cluster.NewVolatileDisk(t).Dir })
}

// startSiteOn gives the nodes and the proxy only the victim's member in --control.
func startSiteOn(t *testing.T, victimLeads bool, newDisk func() string, nodeFlags ...string) *site {
	dir := t.TempDir()
	var machines []*machine
	for i := range machineCount {
		m := &machine{t: t, disk: newDisk()}
		must(t, os.Mkdir(m.disk+"/member", 0o700))
		must(t, os.Symlink(m.disk+"/member", fmt.Sprintf("%s/c%d", dir, i+1)))
		machines = append(machines, m)
	}
	s := &site{t: t, spareDisk: t.TempDir(), nodeFlags: nodeFlags, machines: machines, victim: machines[len(machines)-1]}
	s.Cluster = cluster.Start(t, cluster.Options{
		Dir: dir, RealTimers: true, Members: machineCount, State: api.StateManaged, Replicas: 2,
		ControlArgs: []string{"--keys", "path:/tenants/{key},path:/actions/{key}/", "--slots", "256", "--plan-delay", "1s"},
	})
	control := s.APIs[len(machines)-1]
	for i, m := range machines {
		m.member = s.Members[i]
		m.node = s.startNode(fmt.Sprint("n", i+1), m.disk, control)
	}
	s.startProxy(control)
	s.Settle()

	leader := 0
	if victimLeads {
		leader = len(machines) - 1
	}
	s.await("the chosen member to lead", func() error {
		if s.Leader() == leader {
			return nil
		}
		return errors.Join(errors.New("another one leads"), s.Client.TransferLeader(t.Context(), s.Members[leader].Name))
	})
	s.await("a healthy cluster", s.checkHealthy)
	s.victim.member.Supervised = true
	s.victim.node.Supervised = true
	return s
}

func (s *site) startNode(id, disk, control string) *cluster.Process {
	self, err := os.Executable()
	must(s.t, err)
	sidecar := []string{
		"sidecar", "--id", id, "--listen", cluster.FreeAddress(s.t), "--control", control, "--data-dir", disk + "/node",
		"--per-key", "--create-on-request",
	}
	program := []string{"--", self, programArgument, "127.0.0.1:{port}", "{data}"}
	return s.RunNode(s.t, id, cluster.Binary(s.t), slices.Concat(sidecar, s.nodeFlags, program)...)
}

func (s *site) machineOf(id api.NodeID) *machine {
	return s.machines[slices.IndexFunc(s.machines, func(m *machine) bool { return m.node.Name == string(id) })]
}

func (s *site) startProxy(control string) {
	all := s.APIs
	s.APIs = []string{control}
	s.AddProxy()
	s.APIs = all
}

// spreadKeys returns keys of which each node serves equally many.
func spreadKeys(t *testing.T, control *client.Client, prefix string) (keys []string) {
	view, err := control.Ring(t.Context())
	must(t, err)
	counts := make(map[api.NodeID]int)
	for i := range 1000 {
		key := fmt.Sprint(prefix, i)
		_, _, node, found := view.Locate([]byte(key))
		if found && counts[node.ID] < keysPerNode {
			counts[node.ID]++
			keys = append(keys, key)
		}
	}
	if len(keys) < machineCount*keysPerNode {
		t.Fatalf("a node serves too few keys: %v", counts)
	}
	return keys
}

// await waits until a check passes. Meanwhile it restarts the victim's processes, as systemd would.
func (s *site) await(what string, check func() error) {
	s.t.Helper()
	deadline := time.Now().Add(patience)
	for err := check(); err != nil; err = check() {
		if time.Now().After(deadline) {
			s.t.Fatalf("waited %v for %s: %v", patience, what, err)
		}
		time.Sleep(pollInterval)
		s.victim.supervise()
	}
}

func (s *site) command(args ...string) *exec.Cmd {
	ctx, cancel := context.WithTimeout(s.t.Context(), patience)
	s.t.Cleanup(cancel)
	command := exec.CommandContext(ctx, cluster.Binary(s.t), args...)
	command.Env = append(os.Environ(), s.Environment()...)
	return command
}

// stead runs a command that must succeed.
func (s *site) stead(args ...string) {
	s.t.Helper()
	if output, err := s.command(args...).CombinedOutput(); err != nil {
		s.t.Fatalf("stead %s: %v\n%s", strings.Join(args, " "), err, output)
	}
}
