//go:build chaos

package chaos

import (
	"context"
	_ "embed" // service.py
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/stead-io/stead/internal/pace"
	"github.com/stead-io/stead/internal/testkit/history"
	"github.com/stead-io/stead/tests/cluster"
)

//go:embed service.py
var serviceSource []byte

// serviceAddress is the address of a service, on the host of its sidecar.
const serviceAddress, servicePort = "127.0.0.1", "8000"

// runsAlone reports whether a node's service is no child of the sidecar: it then survives when the sidecar is killed.
func (l *Cluster) runsAlone(node string) bool {
	return l.config.Service == ServicePython && (node[len(node)-1]-'0')%2 == 0
}

// serviceOf returns the name of the process that is a node's service, if it runs alone.
func serviceOf(node string) string { return "service-" + node }

// sidecarCommand returns the command line of a sidecar.
func (l *Cluster) sidecarCommand(name string) []string {
	command := []string{l.config.NodeBinary, "sidecar", "--id", name, "--insecure", "--data-dir", l.path(name),
		"--listen", l.at(name, nodePort), "--admin-listen", l.at(name, adminPort), "--control", strings.Join(l.members(), ",")}
	command = append(command, l.archiveFlags()...)
	if l.config.Service == ServicePerKey {
		program, _ := os.Executable() // otherwise the sidecar says that it has no command
		if l.config.Archive {
			command = append(command, "--allow-deploy")
		}
		return append(command, "--per-key", "--create-on-request", "--idle", "2s", "--append-only", "*.log", "--env", programVariable+"=1", "--", program)
	}
	command = append(command, "--sqlite", l.databasePath(name, "{key}"), "--upstream", serviceAddress+":"+servicePort)
	if l.runsAlone(name) {
		return append(command, "--caches=false")
	}
	return append(append(command, "--"), l.serviceCommand(name)...)
}

func (l *Cluster) serviceCommand(node string) []string {
	return []string{"python3", l.path("service.py"), serviceAddress, servicePort, filepath.Dir(l.databasePath(node, ""))}
}

func (l *Cluster) databasePath(node, key string) string { return l.path(node, "databases", key+".db") }

// startServices starts the services that run alone.
func (l *Cluster) startServices(ctx context.Context) error {
	if l.config.Service != ServicePython {
		return nil
	}
	if err := os.WriteFile(l.path("service.py"), serviceSource, 0o600); err != nil {
		return err
	}
	for _, node := range l.fleet.Nodes {
		if l.runsAlone(node) {
			name := serviceOf(node)
			l.processes[name] = l.supervise(ctx, name, node, l.serviceCommand(node)...)
			l.processes[name].Start()
		}
	}
	return nil
}

// signalService sends a signal to a node's service alone.
func (l *Cluster) signalService(node string, signal syscall.Signal) {
	if l.runsAlone(node) {
		l.processes[serviceOf(node)].Signal(signal)
		return
	}
	for _, child := range l.processes[node].children() {
		_ = syscall.Kill(child, signal) // it may have exited
	}
}

func (p *Process) children() []int {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.running == nil {
		return nil
	}
	return cluster.ChildrenOf(p.running.Process.Pid)
}

func (n *nemesis) killService(ctx context.Context, s Fault) error {
	n.cluster.signalService(s.Victim, syscall.SIGKILL)
	_ = pace.Sleep(ctx, s.Length)
	return n.cluster.awaitReady(ctx, s.Victim)
}

func (n *nemesis) killBoth(ctx context.Context, s Fault) error {
	n.cluster.signalService(s.Victim, syscall.SIGKILL)
	return n.kill(ctx, s)
}

func (n *nemesis) pauseService(ctx context.Context, s Fault) error {
	n.cluster.signalService(s.Victim, syscall.SIGSTOP)
	_ = pace.Sleep(ctx, s.Length)
	n.cluster.signalService(s.Victim, syscall.SIGCONT)
	return n.cluster.awaitReady(ctx, s.Victim)
}

// freeBallast has the service delete the large values of keys that are no longer used. Otherwise the data would grow until the moves take
// all of the machine. A request that fails is not repeated.
func (e *experiment) freeBallast(ctx context.Context, keys []string) {
	for _, key := range keys {
		within, cancel := context.WithTimeout(ctx, requestTimeout)
		if request, err := http.NewRequestWithContext(within, http.MethodPost, e.load.proxies[0]+"/kv/"+key, nil); err == nil {
			e.load.exchange(request, history.Get)
		}
		cancel()
	}
}

// checkDatabases checks the files of all keys, where they were read last.
func (e *experiment) checkDatabases(ctx context.Context) error {
	if e.config.Service != ServicePython {
		return nil
	}
	e.log.Printf("checking %d databases", len(e.places))
	paths := make([]string, 0, len(e.places))
	for key, node := range e.places {
		paths = append(paths, e.cluster.databasePath(node, key))
	}
	if err := CheckIntegrity(ctx, paths); err != nil {
		return fmt.Errorf("%w: %w", ErrViolation, err)
	}
	return nil
}
