package sidecar

import (
	"io"
	"log/slog"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/http/tunnel"
	"github.com/stead-io/stead/nodesvc"
	"github.com/stead-io/stead/nodesvc/internal/node"
)

// Defaults of Config.
const (
	listenDefault         = "127.0.0.1:7500"
	healthPathDefault     = "/healthz"
	healthIntervalDefault = time.Second
	healthFailuresDefault = 3
	stopTimeoutDefault    = 10 * time.Second
	moveGraceDefault      = 3 * time.Second
	movePauseMaxDefault   = 2 * time.Second
	stateListenDefault    = "127.0.0.1:0" // a free port of the loopback interface
)

// Limits of Config.MoveWhenIdle. The node looks once a second whether a slot has become idle.
const (
	moveWhenIdleMin = time.Second
	// Limit (requests): the value of a sidecar's --move-when-idle.
	moveWhenIdleMax = 24 * time.Hour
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
	// only if its process has served an older state of that key. With SQLite and without Command, it must be false.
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
	// AssumeEmpty says that the service has no state but what Stead has given it, although it exports something for an empty slot. Imports
	// then replace whatever it has. It needs Hooks.
	AssumeEmpty bool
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
		Listen:         listenDefault,
		HealthPath:     healthPathDefault,
		HealthInterval: healthIntervalDefault,
		HealthFailures: healthFailuresDefault,
		StopTimeout:    stopTimeoutDefault,
		MovePauseMax:   movePauseMaxDefault,
		MoveGrace:      moveGraceDefault,
		StateListen:    stateListenDefault,
		TunnelIdle:     tunnel.IdleDefault,
	}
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
