package dev

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/safedir"
)

// Limits.
const (
	readyTimeout = 30 * time.Second
	stopTimeout  = 8 * time.Second // for the processes of one role
	eachRoleMax  = 100
)

// Config says what to run.
type Config struct {
	// Members, Proxies and Nodes are numbers of processes. At least one member is needed; an odd number is best.
	Members, Proxies, Nodes int
	// State, Replicas, Slots, Keys and NoKey configure a new cluster. An existing one keeps its own. Without the last three, it gets
	// the defaults.
	State    api.State
	Replicas int // 0: as stead control chooses
	Slots    int
	Keys     []string
	NoKey    api.NoKey
	// Groups is the number of groups of a new cluster, or 0.
	Groups api.Groups
	// Cache makes a new cluster one of caches.
	Cache bool
	// Sessions gives a new cluster that setting.
	Sessions api.Sessions
	// Service runs on the nodes, behind sidecars. Without it and Program, they are key-value nodes.
	Service Service
	// Program is the command of a service on the Go SDK, which calls nodemain.Run. It takes the place of the key-value nodes.
	Program []string
	// Archive enables an archive in DataDir, unless the cluster has one.
	Archive bool
	// FreePorts selects free ports even if the default ones are free.
	FreePorts bool
	// DataDir has a directory and a log file for each process. A later start needs only this directory. If it is
	// empty, a temporary directory is used and removed at the end.
	DataDir string
	// Executable is the stead binary.
	Executable string
	// LogLevel is the log level of every process.
	LogLevel string
	// Verbose copies the logs of all processes to Output.
	Verbose bool
	// Output receives the progress of the start and reports about processes that end unexpectedly.
	Output io.Writer

	keyFile string // of the archive, set by Open; empty: there is none
}

// NewConfig returns the defaults: three members, two proxies and three nodes, all run by the binary of this process.
func NewConfig() (Config, error) {
	executable, err := os.Executable()
	if err != nil {
		return Config{}, fmt.Errorf("cannot find the stead binary: %w", err)
	}
	return Config{Members: 3, Proxies: 2, Nodes: 3, State: api.StateManaged, Executable: executable, LogLevel: "info", Output: io.Discard}, nil
}

// Validate reports the first invalid field.
func (c Config) Validate() error {
	if len(c.Keys) > 0 {
		if _, problem := api.ParseKeyRules(api.StoredKeyRules(c.Keys, nil)); problem != nil {
			return problem
		}
	}
	switch {
	case c.Members < 1 || c.Members > eachRoleMax:
		return fmt.Errorf("members: %d is not between 1 and %d", c.Members, eachRoleMax)
	case c.Proxies < 0 || c.Proxies > eachRoleMax:
		return fmt.Errorf("proxies: %d is not between 0 and %d", c.Proxies, eachRoleMax)
	case c.Nodes < 0 || c.Nodes > eachRoleMax:
		return fmt.Errorf("nodes: %d is not between 0 and %d", c.Nodes, eachRoleMax)
	case c.Program != nil && c.State != api.StateManaged && c.State != api.StateNone:
		return fmt.Errorf("state: with --sdk it is managed or none, not %q", c.State)
	case !c.Service.exists() && c.State != api.StateManaged && c.State != api.StateNone && (c.State != api.StateHooks || c.Nodes > 0):
		return fmt.Errorf("state: the key-value nodes support managed and none, not %q; run your own service with --hooks -- COMMAND, or start its nodes yourself: --nodes 0", c.State)
	case c.Replicas < 0 || c.Replicas > api.ReplicasMax || c.Replicas > 1 && c.State != api.StateManaged:
		return fmt.Errorf("replicas: %d is not between 1 and %d; only state managed has more than 1", c.Replicas, api.ReplicasMax)
	case c.Groups < 0 || int(c.Groups) > cmp.Or(c.Slots, api.GroupsMax):
		return fmt.Errorf("groups: %d is not between 1 and %d, the number of slots", c.Groups, cmp.Or(c.Slots, api.GroupsMax))
	case c.Groups > 0 && c.Nodes > 0 && c.Service.SQLite == "" && c.Service.PerKey == nil:
		return errors.New("groups: they need --per-key or --sqlite, and the command of a service after --")
	case c.Archive && (c.State != api.StateManaged || c.Nodes == 0):
		return errors.New("archive: it needs nodes with state managed: key-value nodes, --sdk, --sqlite, --per-key or --memory-state")
	case c.Service.exists():
		return c.Service.validate(c.State, c.Nodes)
	default:
		return nil
	}
}

// Cluster is a running cluster.
type Cluster struct {
	config    Config
	printer   *printer
	spawner   *spawner
	ports     *ports
	processes []*process
	settings  api.Settings // of the running cluster
	archive   *Archive     // likewise; nil: it has none
	temporary bool         // Close removes the data directory

	reporters sync.WaitGroup
	stopping  chan struct{} // closed by Close: from then on processes are expected to end
}

// Open starts every process and waits until the cluster is ready. If it fails, no process is left running.
func Open(ctx context.Context, config Config) (*Cluster, error) {
	if err := config.Validate(); err != nil {
		return nil, err
	}
	dir, err := dataDir(config.DataDir)
	if err != nil {
		return nil, fmt.Errorf("cannot make the data directory: %w", err)
	}
	temporary := config.DataDir == ""
	config.DataDir = dir
	if err := checkMembers(config); err != nil {
		return nil, err
	}
	if config.Service.PerKey, err = withFoundingFlags(config); err != nil {
		return nil, err
	}
	if config.keyFile, err = prepareArchive(config); err != nil {
		return nil, err
	}
	c := &Cluster{
		config:    config,
		printer:   &printer{to: config.Output},
		spawner:   newSpawner(),
		ports:     &ports{alwaysFree: config.FreePorts},
		temporary: temporary,
		stopping:  make(chan struct{}),
	}
	if err := c.start(ctx); err != nil {
		return nil, errors.Join(err, c.Close(context.WithoutCancel(ctx)))
	}
	for _, p := range c.processes {
		c.reporters.Go(func() { c.reportUnexpectedEnd(p) })
		if p.spec.service != "" && config.Service.SQLite != "" {
			c.reporters.Go(func() { c.followService(p) })
		}
	}
	return c, nil
}

// checkMembers rejects the data directory of a cluster with another number of members. With fewer, the cluster might
// never have a majority; and it does not know additional ones.
func checkMembers(config Config) error {
	founded, err := foundedMembers(config.DataDir)
	if err != nil || len(founded) == 0 || len(founded) == config.Members {
		return err
	}
	return fmt.Errorf("cannot use %s: its cluster has %d members, not %d (--members %d, or another directory)",
		config.DataDir, len(founded), config.Members, len(founded))
}

// dataDir creates the directory, or a temporary one, and returns its absolute path.
func dataDir(name string) (string, error) {
	if name == "" {
		return os.MkdirTemp("", "stead-dev-")
	}
	absolute, err := filepath.Abs(name)
	if err != nil {
		return "", err
	}
	return absolute, os.MkdirAll(absolute, 0o700)
}

func (c *Cluster) start(ctx context.Context) error {
	specs, err := plan(c.config, c.ports)
	if err = errors.Join(err, c.ports.release()); err != nil {
		return err
	}
	if err := c.config.Service.prepare(specs); err != nil {
		return err
	}
	if hint := c.config.Service.dataHint(); hint != "" {
		c.printer.printf("%s", hint)
	}
	for _, spec := range specs {
		p, err := c.launch(spec)
		if err != nil {
			return err
		}
		c.processes = append(c.processes, p)
	}
	err = c.awaitReady(ctx)
	for _, p := range c.processes {
		if p.spec.service != "" {
			p.servicePID.Store(int64(childOf(p.pid())))
		}
	}
	if err != nil && !errors.Is(err, errInterrupted) {
		c.temporary = false // the error refers to the logs
	}
	return err
}

// Settings returns the settings of the cluster.
func (c *Cluster) Settings() api.Settings { return c.settings }

// DataDir returns the absolute path of the directory that has all data and logs.
func (c *Cluster) DataDir() string { return c.config.DataDir }

// reportUnexpectedEnd waits for the end of a process, and reports it unless the cluster is stopping.
func (c *Cluster) reportUnexpectedEnd(p *process) {
	select {
	case <-c.stopping:
	case <-p.ended:
		c.printer.printf("\n%s\nto restart it: %s", p.unexpectedEnd(), p.restartLine())
	}
}

// followService reports when a sidecar has restarted its service, and keeps the process id up to date.
func (c *Cluster) followService(p *process) {
	ticker := time.NewTicker(serviceInterval)
	defer ticker.Stop()
	for {
		select {
		case <-c.stopping:
			return
		case <-p.ended:
			return
		case <-ticker.C:
		}
		known := int(p.servicePID.Load())
		if known != 0 && syscall.Kill(known, 0) == nil {
			continue
		}
		if pid := childOf(p.pid()); pid != 0 && pid != known {
			p.servicePID.Store(int64(pid))
			c.printer.printf("%s has restarted its service, whose memory may have been outdated: pid %d", p.spec.id, pid)
		}
	}
}

// addresses returns the addresses of all processes of one role, in order.
func (c *Cluster) addresses(of role) (found []string) {
	for _, p := range c.processes {
		if p.spec.role == of {
			found = append(found, p.spec.address)
		}
	}
	return found
}

// Close stops the proxies, then the nodes, then the control plane. It kills processes that do not stop in time, and
// all of them when the context ends.
func (c *Cluster) Close(ctx context.Context) error {
	close(c.stopping)
	c.reporters.Wait()
	for _, role := range []role{roleProxy, roleNode, roleControl} {
		c.stopRole(ctx, role)
	}
	c.spawner.stop()
	_ = c.ports.close() // the claims end with this process in any case
	if !c.temporary {
		return nil
	}
	if err := safedir.RemoveAll(c.config.DataDir); err != nil {
		return fmt.Errorf("cannot remove the data directory: %w", err)
	}
	return nil
}

func (c *Cluster) stopRole(ctx context.Context, role role) {
	ctx, cancel := context.WithTimeout(ctx, stopTimeout)
	defer cancel()
	var stopped sync.WaitGroup
	for _, p := range c.processes {
		if p.spec.role == role {
			stopped.Go(func() { p.stop(ctx) })
		}
	}
	stopped.Wait()
}
