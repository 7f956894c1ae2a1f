package perkey

import (
	"context"
	"errors"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/releasecall"
	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/nodesvc/internal/hosting/keylog"
	"github.com/stead-io/stead/nodesvc/internal/hosting/keyusage"
	"github.com/stead-io/stead/nodesvc/internal/hosting/program"
	"github.com/stead-io/stead/nodesvc/internal/hosting/releases"
	"github.com/stead-io/stead/nodesvc/internal/sidecar/audit"
	"github.com/stead-io/stead/nodesvc/internal/sidecar/keydir"
	"github.com/stead-io/stead/nodesvc/internal/sidecar/keydir/site"
	"github.com/stead-io/stead/nodesvc/internal/sidecar/process"
)

// trashDir is a subdirectory of the sidecar's data directory.
const trashDir = "trash"

// Keeper runs the programs of keys, and replicates their directories.
type Keeper struct {
	Usage *keyusage.Book
	Logs  *keylog.Book

	config       Config
	dirs         *keydir.Host
	audits       *audit.Queue
	programs     *program.Host
	trash        *safedir.Trash
	recent       recentCounts
	cutters      *cutters
	disk         disk
	failedStarts failedStarts
	losses       *losses
	trials       sync.Map // token → *trial
	unswept      sync.Map // api.Slot → nil, if the store has dropped keys there since the last sweep

	crashes    atomic.Uint64
	Evictions  atomic.Uint64             // directories that EvictCold has removed
	lastKilled atomic.Pointer[time.Time] // when a program has last outlasted its time after SIGTERM

	life      *lifetime
	roster    *roster
	restoring restoring

	isGuarding atomic.Bool // guardDisk runs
	nextGuard  time.Time
	shortLooks int // of guardDisk, since the disk last had room
}

// lifetime says when the goroutines of a Keeper end.
type lifetime struct {
	open    context.Context // ends with Close; activations stop then
	close   context.CancelFunc
	patient context.Context // ends with Abandon; activations wait for nothing then
	abandon context.CancelFunc
	running sync.WaitGroup
}

func newLifetime() *lifetime {
	l := new(lifetime)
	l.patient, l.abandon = context.WithCancel(context.Background())
	l.open, l.close = context.WithCancel(l.patient)
	return l
}

// Open returns a Keeper. The node is open, and has the lock of the data directory.
func Open(config Config) (*Keeper, error) {
	if err := errors.Join(checkTemplate(config.Template, config.Logger), config.recipe().Check(config.DataDir)); err != nil {
		return nil, err
	}
	k := &Keeper{
		config: config, life: newLifetime(), recent: recentCounts{byKey: make(map[string]*recent)},
		disk: disk{dir: config.DataDir, reserve: config.Reserve}, trash: safedir.NewTrash(filepath.Join(config.DataDir, trashDir)),
		restoring: restoring{ends: make(map[api.Slot]chan struct{})},
	}
	k.roster = newRoster(&k.config, k.life)
	var err error
	k.programs, err = program.Open(config.programs(k.trash))
	if err != nil {
		return nil, err
	}
	k.audits = config.Auditor.For(audited{k})
	dirs := site.Config{
		Root: filepath.Join(config.DataDir, site.RootName), Aside: config.Aside, Store: config.Store, Audits: k.audits,
		Exclude: config.Exclude, AppendOnly: config.AppendOnly, Warn: config.Warn, Logger: config.Logger,
		Trash: k.trash, IsUnwanted: k.roster.isUnwanted, MayPlace: k.disk.mayPlace,
	}
	if config.Sandbox {
		dirs.Alias = process.SandboxData
	}
	if k.dirs, err = keydir.Open(dirs); err != nil {
		return nil, err
	}
	k.losses = &losses{config: &k.config, dirs: k.dirs}
	k.cutters = &cutters{
		config: &k.config, life: k.life, dirs: k.dirs, audits: k.audits, disk: k.disk, losses: k.losses,
		lateSaves: lateSaves{warn: config.Warn, routine: make(map[string]bool)},
	}
	k.roster.keeper, k.roster.cutters, k.roster.serve = k, k.cutters, serve
	if config.Template != "" {
		config.Logger.Warn("each new key gets a copy of the template, with any secrets in it: a token that one key signs may be valid for all",
			"template", config.Template)
	}
	for _, override := range releasecall.Overrides(config.Env) {
		config.Logger.Warn("a variable of --env may keep programs from working", "reason", override.Warning)
	}
	k.recent.forgetWith(config.Store)
	k.failedStarts.byKey = make(map[string]failedStart)
	k.followDeletions()
	k.Usage, k.Logs = keyusage.NewBook(annexNode{config.Node}, config.Store), keylog.NewBook(annexNode{config.Node}, config.Store)
	k.life.running.Go(func() { k.Usage.Run(k.life.open) })
	k.life.running.Go(func() { k.Logs.Run(k.life.open) })
	k.life.running.Go(k.storeAtLeaving)
	k.life.running.Go(k.measure)
	k.life.running.Go(k.sweep)
	k.life.running.Go(k.watchSleepers)
	k.life.running.Go(k.watchDeleted)
	k.life.running.Go(func() {
		k.trash.Run(k.life.open, func(err error) { config.Logger.Error("cannot empty the trash; the node tries again", "error", err) })
	})
	if config.Releases.Start(config.Node); config.AllowDeploy {
		k.life.running.Go(newWaker(k).run)
	} else if config.recipe().Mentions(releases.SecretPart) {
		config.Logger.Warn("{secret} is replaced only with --allow-deploy; all keys get it as it is written")
	}
	return k, nil
}

// Abandon kills all programs, and ends everything that waits for replicas. What is not replicated then is set aside.
func (k *Keeper) Abandon() { k.life.abandon() }

// Close stops all programs, and replicates what they save then.
func (k *Keeper) Close() {
	k.roster.close()
	k.life.running.Wait()
	k.life.abandon()
	k.programs.Close()
	k.dirs.Close()
	k.config.Releases.Close()
}

// CheckImage returns a problem if this machine cannot run a release with some layers. It runs no code of the image.
func (k *Keeper) CheckImage(release api.Release, layers []string) error {
	return k.programs.CheckImage(release, layers)
}
