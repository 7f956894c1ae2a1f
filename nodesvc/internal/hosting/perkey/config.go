package perkey

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/http/upstream"
	"github.com/stead-io/stead/internal/nodecall/releasecall"
	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/nodesvc/internal/hosting/network/reach"
	"github.com/stead-io/stead/nodesvc/internal/hosting/program"
	"github.com/stead-io/stead/nodesvc/internal/hosting/releases"
	"github.com/stead-io/stead/nodesvc/internal/keys/limits"
	"github.com/stead-io/stead/nodesvc/internal/node"
	"github.com/stead-io/stead/nodesvc/internal/state/audit"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/localdirs"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
	"github.com/stead-io/stead/nodesvc/internal/supervision/process"
)

// Defaults and limits of Settings.
const (
	IdleDefault         = 30 * time.Second
	AwakeMaxDefault     = 500
	StartTimeoutDefault = time.Minute
	StartTimeoutMax     = time.Hour
	// Limit (programs): the wait for a program that saves after it has responded.
	SaveWaitMax    = 2 * time.Second
	KeepDeletedMin = time.Minute // also the default
	KeepDeletedMax = 12 * time.Hour
	envMax         = 1000 // variables
	tryFirstMax    = 1000 // programs
)

// Settings are what an operator says about the program of each key.
type Settings struct {
	// Env has variables of the program as NAME=VALUE, with the placeholders of its command. The program inherits only a few, such as PATH.
	Env []string
	// Exclude are patterns of files that are not replicated. They are deleted when the key has changed on another node.
	Exclude []string
	// AppendOnly are patterns of files that only grow. Only their ends are read.
	AppendOnly []string
	// Template is a directory with which each new key begins. Empty: it begins without files.
	Template string
	// CreateOnRequest has a request for an unknown key create it. Otherwise it gets 404.
	CreateOnRequest bool
	// AllowExec lets operators run commands in the directories of keys.
	AllowExec bool
	// AllowDeploy lets operators give keys releases and settings, and so run any code.
	AllowDeploy bool
	// TryFirst names programs that must start for a scratch key before the node registers: "command", or PROGRAM:RELEASE.
	TryFirst []string

	// Idle is how long a program runs without requests. Beyond IdleDefault, it does so only while memory is free.
	Idle time.Duration
	// AwakeMax is how many programs run at most. For another one, the one that was idle longest is stopped.
	AwakeMax int
	// MemoryMax is how many bytes of memory all programs may use before idle ones are stopped. 0: there is no limit.
	MemoryMax uint64
	// StartTimeout is how long a program may take to become ready.
	StartTimeout time.Duration
	// SaveWait is how long the program must have had no write, and changed no file, before the response to an unsafe request is released.
	SaveWait time.Duration
	// LearnsSaveWait gives a longer one to a program that has shown that it saves late.
	LearnsSaveWait bool
	// KeepDeleted is how long the store keeps a file that its program has deleted. With more than a minute, the bytes of such files are
	// purged daily, and not within minutes. 0: a minute.
	KeepDeleted time.Duration

	// Sandbox gives each program its own files and processes, with its directory at /data. It needs bwrap.
	Sandbox bool
	// Confine keeps each program from the files, ports and processes of other keys and of the sidecar.
	Confine bool
	// ConfineFiles takes from a program without either only the files of other keys, Stead's secrets, and writes to the working directory.
	ConfineFiles bool
	// HasOtherUser has a sidecar that root has started run its programs as another user.
	HasOtherUser bool
	// NoIsolation has ChooseIsolation add nothing.
	NoIsolation bool
	// SharesCode lets isolated programs read the files that their command names, as package codepaths finds them.
	SharesCode bool
	// Shared are files and directories that isolated programs may read, besides those of the system. Hidden are left out of all these.
	Shared, Hidden []string
	// AllowPorts are the TCP ports to which programs may connect that are confined, or have a network of their own.
	AllowPorts []int
	// MorePorts lets confined programs in a sandbox bind and connect to the ports from which the kernel picks.
	MorePorts bool
	// OwnNetwork gives each program in a sandbox a network of its own, as those of images have.
	OwnNetwork bool
	// AllowNets are addresses that such programs may reach although they are not public, as ADDRESS[/BITS][:PORT].
	AllowNets []string
}

// NewSettings returns Settings with every default filled in.
func NewSettings() Settings {
	return Settings{Idle: IdleDefault, AwakeMax: AwakeMaxDefault, StartTimeout: StartTimeoutDefault, KeepDeleted: KeepDeletedMin, LearnsSaveWait: true}
}

// Validate returns an error for the first invalid field. It allows for what ChooseIsolation may add.
func (s Settings) Validate() error {
	if err := errors.Join(localdirs.Patterns(s.Exclude).Validate(), localdirs.Patterns(s.AppendOnly).Validate()); err != nil {
		return err
	}
	for _, variable := range s.Env {
		if name, _, ok := strings.Cut(variable, "="); !ok || name == "" || strings.ContainsRune(variable, 0) {
			return fmt.Errorf("the variable %q is not NAME=VALUE", name)
		}
	}
	for _, text := range s.TryFirst {
		if _, err := releasecall.ParseChoice(text); err != nil {
			return fmt.Errorf("--try-first: %w", err)
		}
	}
	if _, err := reach.ParseExceptions(s.AllowNets); err != nil {
		return fmt.Errorf("--allow-net: %w", err)
	}
	isKeepInRange := KeepDeletedMin <= s.KeepDeleted && s.KeepDeleted <= KeepDeletedMax
	switch {
	case len(s.Env) > envMax:
		return fmt.Errorf("there are %d variables, and there can be %d", len(s.Env), envMax)
	case len(s.TryFirst) > tryFirstMax:
		return fmt.Errorf("--try-first names %d programs, and can name %d", len(s.TryFirst), tryFirstMax)
	case s.Idle <= 0:
		return fmt.Errorf("idle time %v is not positive", s.Idle)
	case s.AwakeMax < 1:
		return fmt.Errorf("at least 1 key must be able to be awake, not %d", s.AwakeMax)
	case s.StartTimeout <= 0 || s.StartTimeout > StartTimeoutMax:
		return fmt.Errorf("start timeout %v is not between 0s and %v", s.StartTimeout, StartTimeoutMax)
	case s.SaveWait < 0 || s.SaveWait > SaveWaitMax:
		return fmt.Errorf("the wait for saves, %v, is not between 0s and %v", s.SaveWait, SaveWaitMax)
	case s.KeepDeleted != 0 && !isKeepInRange:
		return fmt.Errorf("--keep-deleted %v is not between 1m and 12h", s.KeepDeleted)
	case slices.ContainsFunc(s.AllowPorts, func(port int) bool { return port < 1 || port > 65535 }):
		return errors.New("ports are from 1 to 65535")
	}
	return nil
}

// CheckCommand returns an error if the keys could not run a command with these Settings.
func (s Settings) CheckCommand(command []string) error {
	if !s.AllowDeploy && (program.Recipe{Command: command, Env: s.Env}).Mentions(releases.SecretPart) {
		return errors.New("{secret} needs --allow-deploy, which lets the sidecar store a secret for each key; for the text itself, write {{secret}}")
	}
	return nil
}

// Config configures a Keeper.
type Config struct {
	Settings
	// Command starts the program. In its words, {port}, {socket}, {data} and {key} are replaced. Empty: keys only run releases.
	Command []string
	// HealthPath must respond with 2xx before a program counts as ready. Empty: it only has to accept a connection, and is not
	// restarted if it hangs.
	HealthPath string
	// StopTimeout is how long requests may take to finish before SIGTERM, and the program to end after it.
	StopTimeout time.Duration
	// MoveGrace is the time between the close of a key's last socket and SIGTERM.
	MoveGrace time.Duration
	// Leaving is closed when the sidecar begins to stop.
	Leaving <-chan struct{}

	DataDir string // the sidecar's; absolute
	Aside   string // directory for files whose bytes the replicas do not have
	// Reserve returns how many bytes of a disk of a size the node keeps free.
	Reserve func(size uint64) uint64
	Node    *node.Node
	Store   *keystate.Store // the node's Service
	// Releases has the settings of keys. The Keeper starts and closes it.
	Releases *releases.Host
	// LocalPort is where the sidecar serves Requests.Local, as host:port.
	LocalPort string
	// Machines lists those of the cluster, one call at a time.
	Machines func(context.Context) reach.Machines
	// Warn tells the operator of a file whose bytes are not replicated. It must not wait.
	Warn func(api.FileWarning)
	// Auditor has the directories audited.
	Auditor *audit.Auditor
	// Forget is called when the program at a target has ended.
	Forget func(upstream.Target)
	Logger *slog.Logger

	// Tests replace the machine with these. Each may be nil.
	startProcess func(*exec.Cmd, process.Isolation) (*process.Process, error)
	awaitEvents  func() bool
	gauge        gauge
}

// programs returns the part of the Config that package program needs.
func (c *Config) programs(trash *safedir.Trash) program.Config {
	return program.Config{
		Sandbox: c.Sandbox, Confine: c.Confine, MorePorts: c.MorePorts, OwnNetwork: c.OwnNetwork, Shared: c.Shared, Hidden: c.Hidden,
		ConfineFiles: c.ConfineFiles, SharesCode: c.SharesCode, HasOtherUser: c.HasOtherUser, Recipe: c.recipe(),
		AllowPorts: c.AllowPorts, AllowNets: c.AllowNets, Exclude: c.Exclude, StartTimeout: c.StartTimeout,
		DataDir: c.DataDir, LocalPort: c.LocalPort, Machines: c.Machines, Forget: c.Forget,
		Trash: trash, CompleteRequest: c.Node.AlarmSender.CompleteRequest, Logger: c.Logger, StartProcess: c.startProcess,
	}
}

// warnOfRisks tells the operator of settings that are valid, and may do harm.
func (c *Config) warnOfRisks() {
	if c.Template != "" {
		c.Logger.Warn("each new key gets a copy of the template, with any secrets in it: a token that one key signs may be valid for all",
			"template", c.Template)
	}
	for _, override := range releasecall.Overrides(c.Env) {
		c.Logger.Warn("a variable of --env may keep programs from working", "reason", override.Warning)
	}
}

func (c *Config) slotOf(key []byte) (api.Slot, error) {
	view := c.Node.View()
	if view == nil {
		return 0, api.NewProblem(api.CodeNoRing, "the node has not received a ring yet")
	}
	if problem := limits.CheckGroup(view.Settings.Groups, key); problem != nil {
		return 0, problem
	}
	return view.Slot(key), nil
}

// isGroup reports whether a key is a group, which exists without being created. It gets its directory when something first needs one.
func (c *Config) isGroup(key []byte) bool {
	view := c.Node.View()
	return view != nil && view.Settings.Groups.Has(key)
}
