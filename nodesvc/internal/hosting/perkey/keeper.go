package perkey

import (
	"cmp"
	"context"
	"errors"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/nodesvc/internal/hosting/keylog"
	"github.com/stead-io/stead/nodesvc/internal/hosting/keyusage"
	"github.com/stead-io/stead/nodesvc/internal/hosting/program"
	"github.com/stead-io/stead/nodesvc/internal/state/audit"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/localdirs"
	"github.com/stead-io/stead/nodesvc/internal/supervision/process"
)

// trashDir is a subdirectory of the sidecar's data directory.
const trashDir = "trash"

// Keeper runs the programs of keys, and replicates their directories. It connects the package's parts, and does the jobs of operators.
type Keeper struct {
	Requests *Requests
	Commands *Commands
	Restores *Restores
	Trials   *Trials
	Usage    *keyusage.Book
	Logs     *keylog.Book
	// Evictions counts the directories that EvictCold has removed.
	Evictions atomic.Uint64

	config   *Config
	life     *lifetime
	disk     disk
	trash    *safedir.Trash
	programs *program.Host
	audits   *audit.Queue
	dirs     *keydir.Host

	roster       *roster
	cutters      *cutters
	holder       *holder
	template     *template
	runner       *runner
	lives        *lives
	evictor      *evictor
	recent       *recentCounts
	failedStarts *failedStarts
	losses       *losses
	margins      *margins
	large        *largeKeys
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
		config: &config, life: newLifetime(),
		disk:  disk{gauge: cmp.Or[gauge](config.gauge, diskOf(config.DataDir)), reserve: config.Reserve},
		trash: safedir.NewTrash(filepath.Join(config.DataDir, trashDir)),
	}
	k.roster = newRoster(k.config, k.life)
	var err error
	k.programs, err = program.Open(config.programs(k.trash))
	if err != nil {
		return nil, err
	}
	k.audits = config.Auditor.For(audited{k})
	k.dirs, err = keydir.Open(k.siteConfig())
	if err != nil {
		return nil, err
	}
	config.warnOfRisks()
	k.connect()
	k.startWorkers()
	return k, nil
}

func (k *Keeper) siteConfig() localdirs.Config {
	config := k.config
	dirs := localdirs.Config{
		Root: filepath.Join(config.DataDir, localdirs.RootName), Aside: config.Aside, Store: config.Store, Audits: k.audits,
		Exclude: config.Exclude, AppendOnly: config.AppendOnly, Warn: config.Warn, Logger: config.Logger,
		Trash: k.trash, IsUnwanted: k.roster.isUnwanted, MayPlace: k.disk.mayPlace, AwaitEvents: config.awaitEvents,
	}
	if config.Sandbox {
		dirs.Alias = process.SandboxData
	}
	return dirs
}

// connect makes the parts of the Keeper. Each gets those that it uses.
func (k *Keeper) connect() {
	config := k.config
	k.losses = &losses{config: config, dirs: k.dirs}
	k.margins, k.large = &margins{config: config, disk: k.disk, dirs: k.dirs}, &largeKeys{byKey: make(map[string]*largeKey)}
	growth := &growthGuard{config: config, margins: k.margins, large: k.large, undoneAt: make(map[string]time.Time)}
	config.Node.Limiter.OnFull(growth.noteLimit)
	k.cutters = &cutters{
		config: config, life: k.life, dirs: k.dirs, audits: k.audits, disk: k.disk, losses: k.losses, growth: growth,
		habits: openSaveHabits(config),
	}

	k.recent = &recentCounts{byKey: make(map[string]*recent)}
	k.recent.forgetWith(config.Store)
	k.failedStarts = &failedStarts{byKey: make(map[string]failedStart)}
	k.lives = &lives{recent: k.recent, failedStarts: k.failedStarts, losses: k.losses, large: k.large}
	k.lives.followDeletions(config.Store)
	k.Usage, k.Logs = keyusage.NewBook(annexNode{config.Node}, config.Store), keylog.NewBook(annexNode{config.Node}, config.Store)

	restoring := &restoring{ends: make(map[api.Slot]chan struct{})}
	k.holder = &holder{config: config, life: k.life, roster: k.roster, audits: k.audits, usage: k.Usage, logs: k.Logs, restoring: restoring}
	k.template = &template{config: config, programs: k.programs, roster: k.roster}
	k.runner = &runner{
		config: config, life: k.life, roster: k.roster, holder: k.holder, programs: k.programs, template: k.template,
		recent: k.recent, failedStarts: k.failedStarts,
	}
	k.roster.cutters, k.roster.serve = k.cutters, k.runner.serve
	k.evictor = &evictor{
		config: config, life: k.life, roster: k.roster, holder: k.holder, dirs: k.dirs, disk: k.disk, trash: k.trash, evictions: &k.Evictions,
	}
	k.Trials = &Trials{config: config, life: k.life, programs: k.programs, template: k.template}
	k.Requests = &Requests{config: config, roster: k.roster, dirs: k.dirs, trials: k.Trials, logs: k.Logs, recent: k.recent, growth: growth}
	k.Commands = &Commands{config: config, roster: k.roster, holder: k.holder, runner: k.runner, requests: k.Requests}
	k.Restores = &Restores{config: config, roster: k.roster, restoring: restoring, lives: k.lives, usage: k.Usage, logs: k.Logs}
}

// startWorkers starts the goroutines that run until Close.
func (k *Keeper) startWorkers() {
	config, running, open := k.config, &k.life.running, k.life.open
	monitor := &monitor{config: config, life: k.life, roster: k.roster, programs: k.programs, disk: k.disk, margins: k.margins, large: k.large}
	sweeper := &sweeper{
		config: config, life: k.life, roster: k.roster, holder: k.holder, dirs: k.dirs, audits: k.audits, lives: k.lives,
		discovered: make(map[api.Slot]bool),
	}
	sizes := &sizeWatch{config: config, life: k.life, dirs: k.dirs, logs: k.Logs, margins: k.margins, large: k.large}
	running.Go(func() { k.Usage.Run(open) })
	running.Go(func() { k.Logs.Run(open) })
	running.Go(k.storeAtLeaving)
	running.Go(monitor.measure)
	running.Go(sweeper.run)
	running.Go(sizes.run)
	running.Go(k.evictor.run)
	running.Go(newExpirer(k).run)
	running.Go(func() {
		k.trash.Run(open, func(err error) { config.Logger.Error("cannot empty the trash; the node tries again", "error", err) })
	})
	config.Releases.Start(config.Node)
	if config.AllowDeploy {
		running.Go(newWaker(k).run)
	}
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
