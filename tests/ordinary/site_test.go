//go:build e2e && linux

package ordinary

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/tests/cluster"
)

// site is a host with Stead: three members, a proxy and three nodes, with TLS and an archive.
type site struct {
	*cluster.Cluster
	t               *testing.T
	binary          string
	settings        settings
	shared, archive string   // directories
	image           *image   // nil: the program has none
	variables       []string // of the operator
	savesLate       bool
	nodes           []*cluster.Process
	nodeAdmins      map[string]string // the addresses of metrics, by node
	logs            []*logFile
	moves           int
	founding        map[*cluster.Process]cost // what each process has cost before the key existed
}

// foundingTurn lets one cluster start, or one image be built, at a time. Several would take so much CPU that members miss their deadlines.
var foundingTurn sync.Mutex

// startSite deploys the program from a repository, if it has an image.
func startSite(t *testing.T, p program, shared, binary string, r *repository) *site {
	foundingTurn.Lock()
	defer foundingTurn.Unlock()
	s := &site{t: t, binary: binary, shared: shared, archive: t.TempDir(), savesLate: p.savesLate, founding: make(map[*cluster.Process]cost)}
	cluster.Give(t, s.archive)
	s.settings = askSetup(t, binary, initArgs(p, shared, s.archive))
	s.found()
	s.addProxy()
	processes := slices.Concat(s.nodes, s.others())
	for _, process := range processes {
		s.logs = append(s.logs, keepLog(t, process))
	}
	s.Settle()
	s.mustStead("archive", "enable", "file://"+s.archive)
	if p.image != nil {
		s.deploy(r)
	}
	for _, process := range processes {
		s.founding[process] = costOfProcess(t, process.PID())
	}
	s.mustStead("keys", "create", key)
	return s
}

// found starts new members and nodes.
func (s *site) found() {
	s.Cluster = cluster.Start(s.t, cluster.Options{Members: 3, TLS: true, DefaultReplicas: true, Binary: s.binary, ControlArgs: s.settings.member})
	s.nodes, s.nodeAdmins = nil, make(map[string]string)
	for _, id := range []string{"n1", "n2", "n3"} {
		s.startNode(id, s.settings.node)
	}
}

func (s *site) addProxy() {
	// The default number of connections needs the limit on open files that the proxy's unit sets.
	s.AddProxy(slices.Concat(s.settings.proxy, []string{"--https-listen", cluster.FreeAddress(s.t), "--connections", "256"})...)
}

// initArgs returns what an operator gives to stead setup init.
func initArgs(p program, shared, archive string) []string {
	args := []string{
		"--keys", "host:{key}.localhost",
		"--archive", "file://" + archive,
		"--per-key",
		"--allow-exec",
	}
	idle := "30s" // with the time of stead setup, no key would sleep within a round
	if isHurried() {
		idle = "10s"
	}
	args = append(args, "--idle", idle)
	if p.image != nil {
		return slices.Concat(args, p.flags, []string{"--allow-deploy"})
	}
	if p.health != "" {
		args = append(args, "--health", p.health)
	}
	return slices.Concat(args, p.flags, []string{"--env", "SHARED=" + shared, "--", "sh", shared + "/serve"})
}

func (s *site) startNode(id string, settings []string) {
	certificate := s.Files(transport.RoleNode, id)
	cluster.Give(s.t, certificate.Cert, certificate.Key, certificate.CA)
	cluster.Expose(s.t, filepath.Dir(certificate.Cert), filepath.Dir(certificate.CA))
	s.nodeAdmins[id] = cluster.FreeAddress(s.t)
	own := []string{
		"sidecar",
		"--id", id,
		"--data-dir", s.Dir(id),
		"--control", strings.Join(s.APIs, ","),
		"--listen", cluster.FreeAddress(s.t),
		"--admin-listen", s.nodeAdmins[id],
	}
	args := slices.Concat(own, s.TLSArgs(transport.RoleNode, id), settings)
	node := s.RunUnprivileged(s.t, s.Dir(id), id, s.binary, args...)
	s.nodes = append(s.nodes, s.Adopt(node))
}

// others returns the members and the proxy.
func (s *site) others() []*cluster.Process { return slices.Concat(s.Members, s.Proxies) }

func (s *site) address() string { return s.ProxyAddrs[0] }

func (s *site) exec(script string) error {
	_, err := s.stead("keys", "exec", key, "--", "sh", "-c", script)
	return err
}

func (s *site) execProgram(words ...string) error {
	paths := strings.NewReplacer("$DATA", "{data}", "$SHARED", s.shared)
	if s.image != nil {
		paths = strings.NewReplacer("$DATA", s.image.data, "$SHARED", imageShared)
	}
	args := []string{"keys", "exec", key, "--"}
	for _, word := range words {
		args = append(args, paths.Replace(word))
	}
	_, err := s.stead(args...)
	return err
}

func (s *site) output() string {
	var text strings.Builder
	for _, log := range s.logs {
		text.WriteString(log.all())
	}
	return text.String()
}

func (s *site) isAsleep() bool { return !s.showKey().Process.Awake }

// moveDuring moves the key to the node that has no replica of it, or every second time to its follower.
func (s *site) moveDuring(work func()) {
	target := s.nextPrimary()
	s.mustStead("keys", "pin", key, "--node", string(target))
	work()
	s.Settle()
	primary := s.showKey().Replicas[0].Node
	if primary != target {
		s.t.Fatalf("the key is on %s, and should have moved to %s", primary, target)
	}
	s.moves++
}

func (s *site) nextPrimary() api.NodeID {
	replicas := s.showKey().Replicas
	wantsFollower := s.moves%2 == 1
	for _, node := range s.nodes {
		id := api.NodeID(node.Name)
		isReplica := slices.ContainsFunc(replicas, func(r api.KeyReplica) bool { return r.Node == id })
		if !isReplica && !wantsFollower {
			return id
		}
	}
	return replicas[len(replicas)-1].Node
}

func (s *site) showKey() api.KeyDetail {
	ctx, cancel := context.WithTimeout(s.t.Context(), stepMax)
	defer cancel()
	detail, err := s.Client.Key(ctx, []byte(key))
	must(s.t, err)
	return detail
}

// costOf returns what some processes have cost since the key was created.
func (s *site) costOf(processes []*cluster.Process) (total cost) {
	for _, process := range processes {
		total = total.plus(costOfProcess(s.t, process.PID()))
		total = total.plus(s.founding[process].negated())
	}
	return total
}

// stead runs a command of the operator, and returns its standard output.
func (s *site) stead(args ...string) ([]byte, error) {
	limit := stepMax
	if s.image != nil {
		limit = imageStepMax
	}
	ctx, cancel := context.WithTimeout(s.t.Context(), limit)
	defer cancel()
	var messages bytes.Buffer
	command := exec.CommandContext(ctx, s.binary, args...)
	command.Env = slices.Concat(os.Environ(), s.Environment(), s.variables)
	command.Stderr = &messages
	output, err := command.Output()
	if err != nil {
		return output, fmt.Errorf("cannot run stead %q: %w: %s%s", args, err, output, &messages)
	}
	return output, nil
}

func (s *site) mustStead(args ...string) {
	s.t.Helper()
	_, err := s.stead(args...)
	must(s.t, err)
}
