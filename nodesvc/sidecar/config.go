package sidecar

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/http/tunnel"
	"github.com/stead-io/stead/internal/sqlite/dbpath"
	"github.com/stead-io/stead/nodesvc"
	"github.com/stead-io/stead/nodesvc/internal/node"
	"github.com/stead-io/stead/nodesvc/internal/state/gate"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
)

// Defaults of Config.
const (
	ListenDefault         = "127.0.0.1:7500"
	HealthPathDefault     = "/healthz"
	HealthIntervalDefault = time.Second
	HealthFailuresDefault = 3
	StopTimeoutDefault    = 10 * time.Second
	MoveGraceDefault      = 3 * time.Second
	MovePauseMaxDefault   = 2 * time.Second
)

// Limits of Config.MoveWhenIdle. The node looks once a second whether a slot has become idle.
const (
	MoveWhenIdleMin = time.Second
	MoveWhenIdleMax = 24 * time.Hour
)

// Config configures a Sidecar. NewConfig returns one with defaults.
type Config struct {
	// Node configures the node. If Advertise is empty, the node advertises the address on which it listens. The sidecar replaces
	// Kind and Healthy, and also Service and State if it moves or replicates the service's state.
	Node nodesvc.Config
	// Listen is the host:port to serve on. With port 0 the system chooses a free port.
	Listen string
	// AdminListen is the host:port for the sidecar's health and metrics, which have no paths on Listen: those are the service's. If
	// it is empty, there is no admin port.
	AdminListen string
	// Upstream is the address of the service: host:port, or unix: with the absolute path of a socket.
	Upstream string
	// HealthPath is the path of the service's health check. A response 2xx means healthy. Probes, which have no key, pass no guard.
	// If it is empty, the service is healthy if it accepts connections.
	HealthPath string
	// HealthInterval is the time between health checks, and the timeout of each.
	HealthInterval time.Duration
	// HealthFailures is how many checks in a row must fail before the service counts as unhealthy. After one success it is healthy
	// again.
	HealthFailures int
	// SQLite is where the service keeps the SQLite databases of a key, such as data/{key}.db, see dbpath.ParsePattern. They are
	// replicated, and move with their slots. Empty: there are none. It needs a cluster of state managed, and Node.DataDir.
	SQLite string
	// Files is where the service keeps the other files of a key, such as uploads/{key}/. They are replicated, and move with their slots.
	// Empty: there are none. It needs SQLite.
	Files string
	// Local are patterns of the files beside the databases that need not be replicated, see dbpath.ParseLocal. The sidecar warns of all
	// other files that the service writes there. They need SQLite.
	Local []string
	// Caches says whether the service keeps data of its databases in memory. It is then restarted before it gets a request for a key whose
	// databases the sidecar has changed since its start. That needs SQLite and Command. Nil: with those two, the service is restarted
	// only if its process has served an older state of that key.
	Caches *bool
	// PerKey has Command started for each key, in a directory of its own that is replicated. Nil: one service has all keys. It needs a
	// cluster of state managed, Node.DataDir, and a call of RunHelper. Upstream is not used then, and HealthPath only at each start
	// and after a request has got no response.
	PerKey *PerKey
	// MemoryState says that the service returns the state of keys with its responses, for the sidecar to replicate. It needs a cluster
	// of state managed.
	MemoryState bool
	// StateListen is the loopback address at which the service itself sends requests: for the alarms of keys and, with MemoryState, for
	// their state. The command finds the URL in the environment variable STEAD_SIDECAR. With port 0 the system chooses a free port. It is
	// not used if slots have no state.
	StateListen string
	// StateSecret is the path of that URL, without its slash. It is needed if StateListen has a port and there is no Command. Empty: a
	// random one.
	StateSecret string
	// AllowKeys lets the service create, copy and delete any key at StateListen, and send requests to any key. Nil: it may, unless
	// PerKey is set.
	AllowKeys *bool
	// WarmReplicas also passes the state of keys on to the services of replicas, by POST /.stead/apply. So they have it in memory when
	// their nodes take over. It needs MemoryState.
	WarmReplicas bool
	// Hooks says that the service can export, import and delete slots. It is needed in a cluster of state hooks.
	Hooks bool
	// MovePauseMax is how long exporting a slot may take. Its requests wait for that long. A slot that takes longer is not moved.
	MovePauseMax time.Duration
	// MoveWhenIdle is for a service that keeps rooms in memory, and cannot export them. A slot then moves only when it has had no socket
	// or request for that long, and without state. 0: slots do not wait. It needs a cluster of state hooks.
	MoveWhenIdle time.Duration
	// MoveWaitMax is how long a slot waits to be idle. Then it moves nevertheless, which ends its rooms. 0: no limit. It needs MoveWhenIdle.
	MoveWaitMax time.Duration
	// MoveGrace is how long a planned move waits for writes of a key after the key's sockets have closed, if slots have state. 0: it
	// does not wait, and what the service saves then may stay behind.
	MoveGrace time.Duration
	// TunnelIdle is how long a connection that has switched protocols, for example to WebSocket, may be idle before it is closed.
	TunnelIdle time.Duration
	// Command is the command that starts the service, with its arguments. If it is empty, the service is running already.
	Command []string
	// StopTimeout is how long the command may take to end after SIGTERM. After that it gets SIGKILL.
	StopTimeout time.Duration
	// Stdout and Stderr receive the command's output. Nil: those of the process.
	Stdout, Stderr io.Writer
	// Logger receives messages about the node, the service's health and the command. Nil: nothing is logged.
	Logger *slog.Logger

	removalClock func() time.Time // replaces the clock of package keyfiles in tests
}

// NewConfig returns a Config with every default filled in.
func NewConfig() Config {
	return Config{
		Node:           nodesvc.NewConfig(),
		Listen:         ListenDefault,
		HealthPath:     HealthPathDefault,
		HealthInterval: HealthIntervalDefault,
		HealthFailures: HealthFailuresDefault,
		StopTimeout:    StopTimeoutDefault,
		MovePauseMax:   MovePauseMaxDefault,
		MoveGrace:      MoveGraceDefault,
		StateListen:    StateListenDefault,
		TunnelIdle:     tunnel.IdleDefault,
	}
}

// Validate returns an error for the first invalid field. Node.Advertise may be empty if proxies can reach the address Listen.
func (c Config) Validate() error {
	node := c.node()
	if c.Hooks {
		node.Service = &hooks{}
	}
	if c.movesWhenIdle() {
		node.Service = &rooms{}
	}
	if c.replicates() {
		node.Service = &keystate.Store{}
	}
	if err := node.ValidateAt(c.Listen); err != nil {
		return err
	}
	if err := c.validateRooms(); err != nil {
		return err
	}
	if err := c.validateService(); err != nil {
		return err
	}
	if c.HealthPath != "" && (!strings.HasPrefix(c.HealthPath, "/") || strings.ContainsAny(c.HealthPath, "?# ")) {
		return fmt.Errorf("health path %q is not a path such as %s", c.HealthPath, HealthPathDefault)
	}
	if c.HealthInterval < api.CheckIntervalMin {
		return fmt.Errorf("health interval %v is below %v", c.HealthInterval, api.CheckIntervalMin)
	}
	if c.HealthFailures < 1 {
		return fmt.Errorf("%d health failures: at least 1 is needed", c.HealthFailures)
	}
	if len(c.Command) > 0 && c.Command[0] == "" {
		return errors.New("the command to start has no name")
	}
	if c.Hooks && c.replicates() {
		return errors.New("a service with hooks keeps its state itself: its databases and memory are not replicated")
	}
	if c.SQLite == "" && len(c.Local) > 0 {
		return errors.New("local files can be declared only beside SQLite databases (--sqlite)")
	}
	if c.SQLite == "" && c.Files != "" {
		return errors.New("--files replicates files beside SQLite databases: it needs --sqlite. For a program of one tenant, use --per-key")
	}
	if c.SQLite != "" {
		pattern, err := dbpath.ParsePattern(c.SQLite)
		if err == nil {
			_, err = dbpath.ParseLocal(pattern, c.Local)
		}
		if err == nil && c.Files != "" {
			err = c.validateFiles(pattern)
		}
		if err != nil {
			return err
		}
		if c.Node.DataDir == "" {
			return errors.New("SQLite databases are replicated only with a data directory")
		}
	}
	if c.keepsState() {
		if err := cmp.Or(validateStateListen(c.StateListen), c.validateStateSecret()); err != nil {
			return err
		}
	}
	if c.cachesAll() && (c.SQLite == "" || len(c.Command) == 0) {
		return errors.New("--caches restarts the service when its databases have changed: it needs --sqlite, and the service's command after --; " +
			"for a cluster of HTTP caches, the flag is --cache of stead control")
	}
	if c.WarmReplicas && !c.MemoryState {
		return errors.New("replicas can be kept warm only if the service returns the state of its memory (--memory-state)")
	}
	if c.MovePauseMax <= 0 {
		return fmt.Errorf("longest pause of a move %v is not positive", c.MovePauseMax)
	}
	if c.MoveGrace < 0 || c.MoveGrace > gate.MoveGraceMax {
		return fmt.Errorf("grace of a move %v is not between 0s and %v", c.MoveGrace, gate.MoveGraceMax)
	}
	if c.TunnelIdle <= 0 {
		return fmt.Errorf("idle timeout of tunnels %v is not positive", c.TunnelIdle)
	}
	if c.StopTimeout <= 0 {
		return fmt.Errorf("stop timeout %v is not positive", c.StopTimeout)
	}
	return nil
}

func (c Config) validateRooms() error {
	switch {
	case c.MoveWaitMax < 0:
		return fmt.Errorf("--move-wait-max %v is negative", c.MoveWaitMax)
	case !c.movesWhenIdle() && c.MoveWaitMax > 0:
		return errors.New("--move-wait-max limits how long a slot waits to be idle: add --move-when-idle 2m, or leave it out")
	case !c.movesWhenIdle():
		return nil
	case c.MoveWhenIdle < MoveWhenIdleMin || c.MoveWhenIdle > MoveWhenIdleMax:
		return fmt.Errorf("--move-when-idle %v is not between %v and %v", c.MoveWhenIdle, MoveWhenIdleMin, MoveWhenIdleMax)
	case c.Hooks || c.replicates():
		return errors.New("--move-when-idle is for a server whose state cannot move: leave it out, or leave out --hooks, --sqlite, --memory-state and --per-key")
	case c.MoveGrace != 0 && c.MoveGrace != MoveGraceDefault:
		return errors.New("--move-when-idle takes the place of --move-grace: leave out --move-grace")
	}
	return nil
}

func (c Config) validateService() error {
	switch {
	case c.PerKey == nil:
		if err := validateUpstream(c.Upstream); err != nil {
			return fmt.Errorf("upstream %w", err)
		}
		return nil
	case c.Hooks || c.SQLite != "" || c.MemoryState || c.Upstream != "":
		return errors.New("--per-key replicates the whole directory of each key, and starts its program itself: leave out --sqlite, --memory-state, --hooks and --upstream")
	case c.Node.DataDir == "", len(c.Command) == 0 && !c.PerKey.AllowDeploy:
		return errors.New("--per-key needs --data-dir, and the command of the program after -- unless --allow-deploy brings releases")
	}
	return errors.Join(c.PerKey.Validate(), c.PerKey.CheckCommand(c.Command))
}

// kind returns the kind of service with which the node registers.
func (c Config) kind() api.Kind {
	switch {
	case c.PerKey != nil && c.PerKey.Sandbox:
		return api.KindPerKeySandbox
	case c.PerKey != nil:
		return api.KindPerKey
	case c.Hooks:
		return api.KindHooks
	case c.movesWhenIdle():
		return api.KindRooms
	case c.Files != "" && c.MemoryState:
		return api.KindSQLiteFilesMemory
	case c.Files != "":
		return api.KindSQLiteFiles
	case c.SQLite != "" && c.MemoryState:
		return api.KindSQLiteMemory
	case c.SQLite != "":
		return api.KindSQLite
	case c.MemoryState:
		return api.KindMemory
	default:
		return api.KindPlain
	}
}

// keepsState reports whether slots have state, so that nodes hand them over.
func (c Config) keepsState() bool { return c.Hooks || c.movesWhenIdle() || c.replicates() }

// movesWhenIdle reports whether slots stay while they are in use.
func (c Config) movesWhenIdle() bool { return c.MoveWhenIdle != 0 }

// allowsKeys reports whether the service may act on other keys.
func (c Config) allowsKeys() bool {
	if c.AllowKeys != nil {
		return *c.AllowKeys
	}
	return c.PerKey == nil
}

// replicates reports whether the sidecar replicates the service's state.
func (c Config) replicates() bool { return c.SQLite != "" || c.MemoryState || c.PerKey != nil }

// node returns the configuration of the node, without its hooks.
func (c Config) node() node.Config { return node.Config{Settings: node.Settings(c.Node)} }
