package dev

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/sqlite/dbpath"
)

const (
	// serviceStartTimeout is how long services may take to start.
	serviceStartTimeout = 30 * time.Second
	// serviceStopTimeout is how long a service may take to end after SIGTERM. It is shorter than stopTimeout, so that the sidecar
	// can kill all processes of the service.
	serviceStopTimeout = 5 * time.Second
	// serviceInterval is the time between two checks whether a sidecar has restarted its service.
	serviceInterval = 250 * time.Millisecond
)

// Service is an HTTP server that runs on each node, behind a sidecar.
type Service struct {
	// Command starts the server. In its words, {port}, {data} and {id} are replaced by the port on which to listen, a directory of
	// the node's own and the node's id. The variables PORT, DATA and STEAD_ID have them, too. With PerKey it may be empty: keys then run releases.
	Command []string
	// HealthPath is the path of the health check. If it is empty, the service is healthy if it accepts connections.
	HealthPath string
	// PerKey are the flags of sidecars that run Command for each key, and replace its placeholders themselves, except {id}. Nil: they run
	// it once.
	PerKey []string
	// FoundingFlags are defaults for PerKey that only a new cluster gets. It keeps them at later starts. They have no spaces.
	FoundingFlags []string
	// WeakerIsolation are the flags with which sidecars start on a machine that lacks the default isolation. A new cluster keeps them.
	WeakerIsolation []string
	// IsolationLack says why, and what programs can then do. It is empty without WeakerIsolation.
	IsolationLack string
	// SQLite is the pattern of the service's databases. A relative one is below {data}.
	SQLite string
	// Files is the pattern of the directories with other files of keys. A relative one is below {data}.
	Files string
	// Local are patterns of files that need not be replicated. A relative one is below the directory in which SQLite begins.
	Local []string
	// Caches says whether the service keeps data of its databases in memory. Nil: the sidecar's default.
	Caches *bool
	// MoveGrace is how long a planned move waits for the last writes of a key. Nil: the sidecar's default.
	MoveGrace *time.Duration
	// AllowKeys lets the service act on other keys. Nil: the sidecar's default.
	AllowKeys *bool
	// MemoryState says that the service returns the state of keys with its responses.
	MemoryState bool
	// WarmReplicas says that it also accepts the state of keys for which its node is a replica.
	WarmReplicas bool
	// Hooks says that the service can export, import and delete slots.
	Hooks bool
	// AssumeEmpty says that it has no state from before, although it exports something for an empty slot.
	AssumeEmpty bool
	// MoveWhenIdle is how long a slot must have had no socket or request before it moves, and MoveWaitMax how long it waits for that.
	// 0: slots do not wait, or without a limit.
	MoveWhenIdle, MoveWaitMax time.Duration
}

// hasWarnings reports whether its sidecars warn of files and programs.
func (s Service) hasWarnings() bool { return s.SQLite != "" || s.PerKey != nil }

func (s Service) exists() bool { return len(s.Command) > 0 || s.PerKey != nil }

// State returns the kind of state that the cluster of this service needs.
func (s Service) State() api.State {
	switch {
	case s.SQLite != "" || s.MemoryState || s.PerKey != nil:
		return api.StateManaged
	case s.Hooks || s.MoveWhenIdle != 0:
		return api.StateHooks
	default:
		return api.StateNone
	}
}

func (s Service) validate(state api.State, nodes int) error {
	switch {
	case len(s.Command) > 0 && s.Command[0] == "":
		return errors.New("the command of the service has no name")
	case s.PerKey != nil && (s.SQLite != "" || s.MemoryState || s.Hooks):
		return errors.New("--per-key replicates the whole directory of each key: leave out --sqlite, --memory-state and --hooks")
	case s.Hooks && s.State() != api.StateHooks:
		return errors.New("hooks: the state of a service is either replicated or moved by hooks")
	case s.MoveWhenIdle != 0 && s.State() != api.StateHooks:
		return errors.New("--move-when-idle is for a server whose state is not replicated: leave it out")
	case s.MoveWhenIdle != 0 && state != api.StateHooks:
		return fmt.Errorf("--move-when-idle needs the state hooks, not %s: leave out --state", state)
	case state != s.State() && state == api.StateManaged:
		return errors.New("state: managed needs the service's databases (--sqlite) or the state that it returns (--memory-state)")
	case s.AssumeEmpty && !s.Hooks:
		return errors.New("--assume-empty needs --hooks")
	case s.WarmReplicas && !s.MemoryState:
		return errors.New("warm replicas: the service does not return the state of its memory (--memory-state)")
	case s.SQLite == "" && (s.Files != "" || len(s.Local) > 0 || s.Caches != nil):
		return errors.New("--files, --local and --caches need the service's databases (--sqlite)")
	case state != s.State():
		return fmt.Errorf("state: %s does not fit the service, whose state is %s", state, s.State())
	case nodes > 1 && s.isShared(s.SQLite):
		return fmt.Errorf("sqlite: "+sharedPattern, s.SQLite)
	case nodes > 1 && s.isShared(s.Files):
		return fmt.Errorf("files: "+sharedPattern, s.Files)
	case s.SQLite != "":
		_, err := dbpath.ParsePattern(s.expand(s.SQLite, processSpec{id: "n1", data: "/1"}))
		return err
	default:
		return nil
	}
}

const sharedPattern = "with %s all nodes would have the same files; a relative pattern is below the directory {data} of each node"

// isShared reports whether a pattern leads to the same path on all nodes.
func (s Service) isShared(pattern string) bool {
	return pattern != "" && s.locate(pattern, processSpec{id: "n1", data: "/1"}) == s.locate(pattern, processSpec{id: "n2", data: "/2"})
}

// locate returns a pattern of paths for one node.
func (s Service) locate(pattern string, node processSpec) string {
	if pattern = s.expand(pattern, node); filepath.IsAbs(pattern) {
		return pattern
	}
	return filepath.Join(node.data, pattern)
}

// expand replaces the placeholders in a word for one node.
func (s Service) expand(word string, node processSpec) string {
	if s.PerKey != nil {
		return strings.ReplaceAll(word, "{id}", node.id)
	}
	return strings.NewReplacer("{port}", node.port(), "{data}", node.data, "{id}", node.id).Replace(word)
}

// arguments returns the command line of a node's sidecar. common are the flags of all kinds of nodes.
func (s Service) arguments(node processSpec, common []string) []string {
	args := append([]string{"sidecar"}, common...)
	if args = append(args, s.PerKey...); s.PerKey == nil {
		args = append(args, "--upstream", node.service)
	}
	args = append(args, "--health="+s.HealthPath, "--command-stop-timeout", serviceStopTimeout.String())
	if s.SQLite != "" {
		args = append(args, "--sqlite", s.locate(s.SQLite, node))
	}
	if s.Files != "" {
		args = append(args, "--files", s.locate(s.Files, node))
	}
	for _, pattern := range s.Local {
		args = append(args, "--local="+s.expand(pattern, node))
	}
	if s.Caches != nil {
		args = append(args, fmt.Sprint("--caches=", *s.Caches))
	}
	if s.AllowKeys != nil {
		args = append(args, fmt.Sprint("--allow-keys=", *s.AllowKeys))
	}
	if s.MoveGrace != nil {
		args = append(args, "--move-grace="+s.MoveGrace.String())
	}
	if s.MemoryState {
		args = append(args, "--memory-state")
	}
	if s.WarmReplicas {
		args = append(args, "--warm-replicas")
	}
	if s.Hooks {
		args = append(args, "--hooks")
	}
	if s.AssumeEmpty {
		args = append(args, "--assume-empty")
	}
	if s.MoveWhenIdle != 0 {
		args = append(args, "--move-when-idle="+s.MoveWhenIdle.String())
	}
	if s.MoveWaitMax != 0 {
		args = append(args, "--move-wait-max="+s.MoveWaitMax.String())
	}
	if len(s.Command) > 0 {
		args = append(args, "--")
	}
	for _, word := range s.Command {
		args = append(args, s.expand(word, node))
	}
	return args
}

// environment returns the variables that the service may read instead of its arguments.
func (s Service) environment(node processSpec) []string {
	return []string{"PORT=" + node.port(), "DATA=" + node.data, "STEAD_ID=" + node.id}
}

// prepare checks that the program exists, and makes the directories of the nodes.
func (s Service) prepare(processes []processSpec) error {
	for _, node := range processes {
		if node.service == "" {
			continue
		}
		if err := s.prepareNode(node); err != nil {
			return err
		}
	}
	return nil
}

func (s Service) prepareNode(node processSpec) error {
	if _, err := exec.LookPath(s.expand(s.Command[0], node)); err != nil {
		return fmt.Errorf("cannot start the service: %w", err)
	}
	if err := os.MkdirAll(node.data, 0o700); err != nil {
		return fmt.Errorf("cannot make the directory of the service: %w", err)
	}
	return nil
}

// portHint says how the service learns its port if the command does not tell it.
func (s Service) portHint() string {
	if !s.exists() || s.mentions("{port}") || s.PerKey != nil {
		return ""
	}
	return "\nthe command has no {port}, so the service must listen on the port in the variable PORT; a Go program that calls nodemain.Run needs --sdk"
}

// dataHint does the same for the directory, if Stead needs to know it.
func (s Service) dataHint() string {
	if s.PerKey != nil && len(s.Command) > 0 && !s.mentions("{data}") {
		return "the command has no {data}: only what the program stores in the directory in the variables DATA and HOME is replicated; " +
			"to run it there, use -- sh -c 'cd {data} && exec COMMAND'"
	}
	if !s.exists() || s.mentions("{data}") || s.SQLite == "" {
		return ""
	}
	return "the command has no {data}: the service must store its databases in the directory in the variable DATA, " +
		"or run there, as with -- sh -c 'cd {data} && exec COMMAND'"
}

func (s Service) mentions(placeholder string) bool {
	return strings.Contains(strings.Join(slices.Concat(s.Command, s.PerKey), " "), placeholder)
}
