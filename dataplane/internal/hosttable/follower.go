package hosttable

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/domains"
	"github.com/stead-io/stead/internal/routing"
)

// retryInterval is the time between attempts to fetch or save a table. Beats prompt earlier ones.
const retryInterval = time.Second

// Config of a Follower.
type Config struct {
	// Fetch returns the changes after a revision.
	Fetch   func(ctx context.Context, has api.Version) (api.DomainUpdate, error)
	Routes  *routing.Follower // only the table of its ring's cluster is accepted
	DataDir string            // empty: the table is not saved
	Seal    *domains.Seal     // nil: the proxy serves no certificates
	HTTPS   bool              // see api.ProxyDomains
	Logger  *slog.Logger

	// IsRestored says that an earlier process has saved its table in DataDir. If there is no file, that table was empty.
	IsRestored bool
	// Changed is called when Run has another table, before Report names it.
	Changed func()
	// Revised is called when Report has another revision. The leader waits for the beat that names it.
	Revised func()
}

// Follower keeps a Table up to date.
type Follower struct {
	config   Config
	table    atomic.Pointer[Table]
	reported atomic.Pointer[api.ProxyDomains]
	heard    chan api.Version // from the leader

	diskMu   sync.Mutex // held during a write
	saved    *Table
	released bool // another process saves the table
}

// Open starts with the table on disk, and asks the control plane once, until the context ends.
func Open(ctx context.Context, config Config) *Follower {
	f := &Follower{config: config, heard: make(chan api.Version, 1)}
	if config.IsRestored {
		f.restore()
	}
	_ = f.fetch(ctx, api.Version{}) // Run tries again, and logs
	_ = f.save()
	return f
}

// restore reads the table that belongs to the ring on disk.
func (f *Follower) restore() {
	table := &Table{cluster: f.config.Routes.Cluster()}
	update, err := load(f.config.DataDir)
	if err == nil && update.Cluster == table.cluster {
		table, err = f.apply(table, update)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		f.config.Logger.Error("cannot read the table of hosts on disk; the proxy needs the control plane before it serves", "error", err)
		return
	}
	f.table.Store(table)
	f.saved = table
}

// Table returns the current table. It is nil while the proxy cannot know which hosts are listed.
func (f *Follower) Table() *Table { return f.table.Load() }

// Report returns what a beat says. It names a revision only after the attempt to save it.
func (f *Follower) Report() *api.ProxyDomains { return f.reported.Load() }

// Hear takes the revision from the response to a beat.
func (f *Follower) Hear(revision api.Version) {
	if table := f.Table(); table != nil && table.revision == revision {
		return
	}
	select {
	case f.heard <- revision:
	default:
	}
}

// Run follows the control plane until the context ends.
func (f *Follower) Run(ctx context.Context) {
	firstRing, hasFailed := f.config.Routes.Ready(), false
	for {
		var retry <-chan time.Time
		if hasFailed {
			retry = time.After(retryInterval)
		}
		var leaders api.Version
		select {
		case <-firstRing:
			firstRing = nil
		case leaders = <-f.heard:
		case <-retry:
		case <-ctx.Done():
			return
		}
		err := errors.Join(f.update(ctx, leaders), f.save())
		if err != nil && !hasFailed && ctx.Err() == nil {
			f.config.Logger.Warn("cannot update the table of hosts", "error", err)
		}
		hasFailed = err != nil
	}
}

func (f *Follower) update(ctx context.Context, leaders api.Version) error {
	before := f.Table()
	err := f.fetch(ctx, leaders)
	if f.Table() != before {
		f.config.Changed()
	}
	return err
}

// fetch asks any member. That one may lag, so an earlier revision counts only if it is the leader's.
func (f *Follower) fetch(ctx context.Context, leaders api.Version) error {
	cluster, table := f.config.Routes.Cluster(), f.Table()
	if cluster == "" {
		return nil
	}
	if table == nil || table.cluster != cluster {
		table = &Table{cluster: cluster}
	}
	update, err := f.config.Fetch(ctx, table.revision)
	isRestored := update.Revision == leaders && leaders.Generation != 0 && leaders.Generation != table.revision.Generation
	switch {
	case err != nil:
		return err
	case update.Cluster != cluster:
		return routing.ErrOtherCluster
	case update.Revision.Compare(table.revision) > 0 || isRestored:
		if table, err = f.apply(table, update); err != nil {
			return err
		}
	}
	f.table.Store(table)
	return nil
}

func (f *Follower) apply(table *Table, update api.DomainUpdate) (*Table, error) {
	isClosed := func(r *api.DomainRecord) bool {
		return r.Certificate != nil && r.Certificate.Seal != f.config.Seal.ID()
	}
	if (f.config.HTTPS || f.config.Seal != nil) && slices.ContainsFunc(update.Changed, isClosed) {
		f.config.Logger.Error("cannot serve certificates of hosts: they need another --seal-key")
	}
	return table.with(update, f.config.Seal)
}

// save writes the table to disk if it has changed, and then lets beats name it.
func (f *Follower) save() (err error) {
	f.diskMu.Lock()
	defer f.diskMu.Unlock()
	table := f.Table()
	if table != f.saved && !f.released && f.config.DataDir != "" {
		if err = store(f.config.DataDir, table.whole()); err == nil {
			f.saved = table
		}
	}
	report := &api.ProxyDomains{Revision: cmp.Or(table, new(Table)).revision, Seal: f.config.Seal.ID(), HTTPS: f.config.HTTPS, Redirects: true, API: true}
	before := f.reported.Swap(report)
	if before != nil && before.Revision != report.Revision {
		f.config.Revised()
	}
	return err
}

// ReleaseDisk leaves saving to another process. Once it returns, this one writes nothing more.
func (f *Follower) ReleaseDisk() { f.setReleased(true) }

// ReclaimDisk undoes ReleaseDisk.
func (f *Follower) ReclaimDisk() {
	f.setReleased(false)
	f.Hear(api.Version{}) // wakes Run, which saves
}

func (f *Follower) setReleased(released bool) {
	f.diskMu.Lock()
	defer f.diskMu.Unlock()
	f.released = released
}
