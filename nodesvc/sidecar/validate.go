package sidecar

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/sqlite/dbpath"
	"github.com/stead-io/stead/nodesvc/internal/forward"
	"github.com/stead-io/stead/nodesvc/internal/localport"
	"github.com/stead-io/stead/nodesvc/internal/state/gate"
	"github.com/stead-io/stead/nodesvc/internal/state/hooks"
	"github.com/stead-io/stead/nodesvc/internal/state/keyfiles"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
	"github.com/stead-io/stead/nodesvc/internal/state/rooms"
)

// Validate returns an error for the first invalid field. Node.Advertise may be empty if proxies can reach the address Listen.
func (c Config) Validate() error {
	node := c.node()
	if c.Hooks {
		node.Service = &hooks.Service{}
	}
	if c.movesWhenIdle() {
		node.Service = &rooms.Rooms{}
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
		return fmt.Errorf("health path %q is not a path such as %s", c.HealthPath, healthPathDefault)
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
	if err := c.validateCaches(); err != nil {
		return err
	}
	if c.WarmReplicas && !c.MemoryState {
		return errors.New("replicas can be kept warm only if the service returns the state of its memory (--memory-state)")
	}
	if c.AssumeEmpty && !c.Hooks {
		return errors.New("--assume-empty is for a service that exports something for an empty slot: it needs --hooks")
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

// validateCaches refuses a service that may keep rows in memory, unless the sidecar can restart it.
func (c Config) validateCaches() error {
	switch {
	case c.cachesAll() && (c.SQLite == "" || len(c.Command) == 0):
		return errors.New("--caches restarts the service when its databases have changed: it needs --sqlite, and the service's command after --; " +
			"for a cluster of HTTP caches, the flag is --cache of stead control")
	case c.Caches == nil && c.SQLite != "" && len(c.Command) == 0:
		return errors.New("with --sqlite, the sidecar must be able to restart the service, which could otherwise save outdated rows from its memory: " +
			"put the service's command after --. If the service keeps no rows in memory, or watches the header Stead-State, " +
			"set --caches=false (STEAD_CACHES=false) instead")
	default:
		return nil
	}
}

func (c Config) validateRooms() error {
	switch {
	case c.MoveWaitMax < 0:
		return fmt.Errorf("--move-wait-max %v is negative", c.MoveWaitMax)
	case !c.movesWhenIdle() && c.MoveWaitMax > 0:
		return errors.New("--move-wait-max limits how long a slot waits to be idle: add --move-when-idle 2m, or leave it out")
	case !c.movesWhenIdle():
		return nil
	case c.MoveWhenIdle < moveWhenIdleMin || c.MoveWhenIdle > moveWhenIdleMax:
		return fmt.Errorf("--move-when-idle %v is not between %v and %v", c.MoveWhenIdle, moveWhenIdleMin, moveWhenIdleMax)
	case c.Hooks || c.replicates():
		return errors.New("--move-when-idle is for a server whose state cannot move: leave it out, or leave out --hooks, --sqlite, --memory-state and --per-key")
	case c.MoveGrace != 0 && c.MoveGrace != moveGraceDefault:
		return errors.New("--move-when-idle takes the place of --move-grace: leave out --move-grace")
	}
	return nil
}

func (c Config) validateService() error {
	switch {
	case c.PerKey == nil:
		if err := forward.ValidateAddress(c.Upstream); err != nil {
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

// validateFiles checks Files against the other paths.
func (c Config) validateFiles(databases dbpath.Pattern) error {
	pattern, err := keyfiles.ParsePattern(c.Files)
	if err != nil {
		return err
	}
	if example, _ := databases.Find(0, []byte("KEY")); pattern.Covers(example) {
		return fmt.Errorf("--files %s also covers databases, such as %s; give the files a directory of their own", c.Files, example)
	}
	if dataDir, err := filepath.Abs(c.Node.DataDir); err != nil || pattern.Covers(dataDir) || pattern.Root() == dataDir {
		return fmt.Errorf("--files %s also covers the sidecar's own files in %s; give the files a directory of their own", c.Files, c.Node.DataDir)
	}
	return nil
}

// validateStateListen returns an error unless the address is one that only this machine reaches.
func validateStateListen(address string) error {
	host, _, err := net.SplitHostPort(address)
	if ip := net.ParseIP(host); err != nil || ip == nil || !ip.IsLoopback() {
		return fmt.Errorf("the address %q for the service's requests is not a loopback address such as %s", address, stateListenDefault)
	}
	return nil
}

// secretForm is that of Config.StateSecret. It needs no escaping in a URL.
var secretForm = regexp.MustCompile(`^[\w-]{16,128}$`)

// validateStateSecret returns an error unless the service can know the secret.
func (c Config) validateStateSecret() error {
	switch {
	case c.StateSecret != "" && c.PerKey != nil:
		return errors.New("with --per-key, each program gets a secret of its own: leave out --state-secret")
	case c.StateSecret != "" && !secretForm.MatchString(c.StateSecret):
		return errors.New("--state-secret needs 16 to 128 letters, digits, - and _")
	case c.StateSecret == "" && len(c.Command) == 0 && c.PerKey == nil && !strings.HasSuffix(c.StateListen, ":0"):
		return fmt.Errorf("--state-listen needs a secret: set STEAD_STATE_SECRET for the sidecar, and %s=http://%s/SECRET for the service",
			localport.Variable, c.StateListen)
	default:
		return nil
	}
}
