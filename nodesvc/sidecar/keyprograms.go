package sidecar

import (
	"cmp"
	"context"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/fulldisk"
	"github.com/stead-io/stead/nodesvc/internal/hosting/perkey"
	"github.com/stead-io/stead/nodesvc/internal/hosting/releases"
	"github.com/stead-io/stead/nodesvc/internal/keys/keyops"
	"github.com/stead-io/stead/nodesvc/internal/node"
	"github.com/stead-io/stead/nodesvc/internal/state/audit"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/localdirs"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
)

// releasesDir is the subdirectory of the data directory that has the files of releases.
const releasesDir = "releases"

// keyPrograms has the programs of keys and their releases, and answers the node's calls about them. It implements outside.
type keyPrograms struct {
	env      *environment
	state    *keystate.Store
	audits   fileAudits
	releases *releases.Host

	// open sets these.
	node     *node.Node
	keeper   *perkey.Keeper
	reported atomic.Pointer[perkey.Keeper] // keeper, for the calls of a node that starts
}

func newKeyPrograms(env *environment, state *keystate.Store, audits fileAudits) (*keyPrograms, error) {
	dir, err := filepath.Abs(filepath.Join(env.config.Node.DataDir, releasesDir))
	if err != nil {
		return nil, err
	}
	p, settings := &keyPrograms{env: env, state: state, audits: audits}, env.config.PerKey
	p.releases = releases.New(releases.Config{
		IsAllowed: settings.AllowDeploy, Dir: dir, Store: state, Logger: env.logger,
		HasSandbox: settings.Sandbox, IsWritable: os.Geteuid() == 0 && !settings.Sandbox && !settings.Confine,
		Reserve:    p.reserve,
		CheckImage: func(release api.Release, layers []string) error { return p.keeper.CheckImage(release, layers) },
		Damaged: func(path string) {
			audits.auditor.ReportVanished(audit.Loser{Path: path, Name: filepath.Base(path)}, "this file of a release has changed, is gone, or cannot be read")
		},
	})
	return p, nil
}

func (p *keyPrograms) reserve(size uint64) uint64 {
	return fulldisk.Reserve(p.env.config.Node.DiskReserve, size)
}

// attach adds the programs to the attachment of the store. The node also says whether it takes releases.
func (p *keyPrograms) attach(a attachment) attachment {
	a.hooks.Files, a.hooks.AuditFiles = p.audits.reporter(), p.auditFiles
	a.hooks.Programs, a.hooks.CreateKey, a.hooks.CheckCopy = p.report, p.createKey, localdirs.CheckCopy
	a.hooks.AroundRestore, a.hooks.BeforeRestore = p.aroundRestore, p.beforeRestore
	a.hooks.KeySettings, a.hooks.LongPurgeDelay = releases.Settings{Host: p.releases}, longPurgeDelay(p.env.config.PerKey.KeepDeleted)
	if p.releases.IsAllowed {
		a.meta = map[string]string{api.MetaDeploy: "true"}
		if p.env.config.PerKey.Sandbox {
			a.meta[api.MetaImages], a.meta[api.MetaLikeDocker] = runtime.GOARCH, "true"
		}
	}
	return a
}

// longPurgeDelay returns how long the purge of a file waits after the store has stopped keeping it.
func longPurgeDelay(keepDeleted time.Duration) time.Duration {
	const afterDeletion = 22 * time.Hour // of the promised day, an hour is for a late expiry, and one for the purge itself
	if keepDeleted <= perkey.KeepDeletedMin {
		return 0
	}
	return afterDeletion - keepDeleted
}

// open prepares to run a program for each key. The node is open.
func (p *keyPrograms) open(node *node.Node, localPort string) error {
	config := p.env.config
	dataDir, err := filepath.Abs(config.Node.DataDir)
	if err != nil {
		return err
	}
	settings := *config.PerKey
	if err := settings.CheckIsolation(); err != nil {
		return err
	}
	settings.KeepDeleted = cmp.Or(settings.KeepDeleted, perkey.KeepDeletedMin)
	p.node = node
	p.keeper, err = perkey.Open(perkey.Config{
		Settings: settings, Command: config.Command, HealthPath: config.HealthPath,
		StopTimeout: config.StopTimeout, MoveGrace: config.MoveGrace, Leaving: p.env.stopping,
		DataDir: dataDir, Aside: filepath.Join(dataDir, asideDir), Node: node, Store: p.state, Releases: p.releases, LocalPort: localPort,
		Auditor: p.audits.auditor, Warn: p.audits.warnings.Warn, Forget: p.env.forwarder.Forget, Logger: p.env.logger,
		Machines: (&machineFinder{node: node}).list, Reserve: p.reserve,
	})
	p.reported.Store(p.keeper)
	return err
}

// report may be called before the programs are open.
func (p *keyPrograms) report() api.ProgramReport {
	if keeper := p.reported.Load(); keeper != nil {
		return keeper.Report()
	}
	return api.ProgramReport{}
}

// createKey may be called before the programs are open.
func (p *keyPrograms) createKey(ctx context.Context, key []byte) error {
	keeper, name := p.reported.Load(), keyops.ProgramOf(ctx)
	switch {
	case keeper == nil:
		return api.NewProblem(api.CodeNoRing, "the node is starting")
	case name != "":
		return keeper.CreateWith(ctx, key, api.KeySettingsChange{Program: &name})
	default:
		return keeper.Create(ctx, key, false)
	}
}

// createFor creates a key with the program of the key that asks.
func (p *keyPrograms) createFor(ctx context.Context, asker, key []byte) error {
	if view := p.node.View(); view != nil {
		settings, err := p.releases.Describe(view.Slot(asker), asker)
		if err != nil {
			return err
		}
		if settings != nil {
			ctx = keyops.WithProgram(ctx, settings.Program)
		}
	}
	return p.node.Keys.Create(ctx, key)
}

func (p *keyPrograms) auditFiles(ctx context.Context, slot api.Slot) ([]string, error) {
	differed, err := p.audits.auditor.Check(ctx, slot)
	return append(differed, p.releases.Verify()...), err
}

// aroundRestore and the methods below it serve requests. The sidecar serves none before the programs are open.
func (p *keyPrograms) aroundRestore(ctx context.Context, slot api.Slot, restore func() error) error {
	return p.keeper.Restores.AroundRestore(ctx, slot, restore)
}

func (p *keyPrograms) beforeRestore(ctx context.Context, slot api.Slot, state io.Reader) error {
	return p.keeper.Restores.BeforeRestore(ctx, slot, state)
}

func (p *keyPrograms) checkKey(_ api.Slot, key []byte) error { return p.keeper.CheckKey(key) }

func (p *keyPrograms) aroundKeyChange(ctx context.Context, _ api.Slot, key []byte, isDeletion bool, replace func(context.Context) error) error {
	return p.keeper.AroundKeyChange(ctx, key, isDeletion, replace)
}

func (*keyPrograms) pauseWrites(api.Slot, []byte) (resume func()) { return func() {} }

func (p *keyPrograms) erase(ctx context.Context, slot api.Slot, key []byte) error {
	return p.audits.erase(ctx, p.keeper, slot, key)
}

// purge does nothing. The directories of keys go by themselves, a minute after their slots at most.
func (*keyPrograms) purge(context.Context) error { return nil }
