//go:build linux

package perkey

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/http/upstream"
	"github.com/stead-io/stead/nodesvc/internal/hosting/releases"
	"github.com/stead-io/stead/nodesvc/internal/node"
	"github.com/stead-io/stead/nodesvc/internal/state/audit"
	"github.com/stead-io/stead/nodesvc/internal/state/gate"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
	"github.com/stead-io/stead/tests/solo"
	"github.com/stead-io/stead/tests/wait"
)

const mib = 1 << 20

// rig is a Keeper in a bubble of synctest. Its node, gate, store and directories are real. The programs and the disk's gauge are fakes.
//
// The clock stands still while a goroutine waits for a mutex. So a test hangs if a worker wants the lock of a cut that sleeps, as a cut
// does after a deletion. Files get their times from the kernel, for which the bubble is in the past.
type rig struct {
	*Keeper
	t       *testing.T
	control *solo.Stateful
	node    *node.Node
	store   *keystate.Store
	auditor *audit.Auditor
	handler http.Handler
	room    *fakeDisk
	stop    func() // as a sidecar does

	fakes   sync.Map // address → *fakeProgram
	starts  atomic.Int32
	onStart func(*fakeProgram) // in place of its listen; may be nil
}

// setup is what a test can change before its rig opens.
type setup struct {
	Config
	hasNoMargins bool
}

// inRig runs a test with a Keeper that has some keys. change may be nil.
func inRig(t *testing.T, change func(*setup), keys []string, test func(*testing.T, *rig)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		r := &rig{t: t, room: newFakeDisk()}
		dir, logger := t.TempDir(), slog.New(slog.DiscardHandler)
		s := setup{Config: Config{
			Settings: NewSettings(), Command: []string{"true", "{socket}"}, StopTimeout: 10 * time.Second,
			DataDir: dir, Aside: filepath.Join(dir, "set-aside"), Reserve: func(uint64) uint64 { return diskReserve },
			Warn: func(api.FileWarning) {}, Forget: func(upstream.Target) {}, Logger: logger,
			startProcess: r.startProcess, gauge: r.room,
		}}
		if change != nil {
			change(&s)
		}
		r.control = solo.NewStateful(api.StateManaged, func(cluster *api.Settings) { cluster.DiskMargin = !s.hasNoMargins })
		r.openNode(&s.Config)
		r.open(s.Config)
		t.Cleanup(r.stop)
		wait.For(t, "all slots", func() bool {
			synctest.Wait()
			return r.node.Ready() == nil && len(r.node.Slots()) == 1<<api.SlotBitsMin
		})
		for _, key := range keys {
			r.check(r.Create(t.Context(), []byte(key), false))
		}
		test(t, r)
	})
}

var (
	acme       = []string{"acme"}
	acmeAndBob = []string{"acme", "bob"}
)

// openNode opens what a Keeper needs, and completes its Config.
func (r *rig) openNode(c *Config) {
	var err error
	r.store, err = keystate.Open("", c.Logger)
	r.check(err)
	r.auditor = audit.New(audit.Config{Aside: c.Aside, Warn: c.Warn, Logger: c.Logger})
	c.Releases = releases.New(releases.Config{Dir: filepath.Join(c.DataDir, "releases"), Store: r.store, Logger: c.Logger, Reserve: c.Reserve})
	config := node.NewConfig()
	config.ID, config.Advertise, config.ControlPlane, config.Service = solo.Node, "127.0.0.1:1", r.control, r.store
	config.Hooks = node.Hooks{
		Kind: api.KindPerKey, KeySettings: releases.Settings{Host: c.Releases},
		Programs: func() api.ProgramReport { return api.ProgramReport{} },
		AroundKeyChange: func(ctx context.Context, key []byte, isDeletion bool, change func(context.Context) error) error {
			return r.AroundKeyChange(ctx, key, isDeletion, change)
		},
	}
	r.node, err = node.Open(config)
	r.check(err)
	r.auditor.Start(r.node)
	c.Node, c.Store, c.Auditor = r.node, r.store, r.auditor
}

func (r *rig) open(config Config) {
	var isClosing atomic.Bool
	leaving := make(chan struct{})
	config.Leaving, config.awaitEvents = leaving, func() bool { return !isClosing.Load() }
	var err error
	r.Keeper, err = Open(config)
	r.check(err)
	front := gate.New(gate.Config{Node: r.node, Keepers: []gate.Keeper{r.Requests}, Failed: r.Requests.NoteFailure, Stopping: leaving, Logger: config.Logger})
	r.handler = r.node.Guard(front.Handler(http.HandlerFunc(r.forward)))
	r.stop = sync.OnceFunc(func() {
		ctx := context.Background()
		close(leaving)
		r.auditor.Stop(ctx)
		left := r.node.Leave(ctx)
		r.auditor.Close()
		r.Finish(ctx)
		front.Close(ctx)
		isClosing.Store(true)
		r.Close()
		r.check(errors.Join(left, r.node.Close(ctx), r.store.Close()))
	})
}

func (r *rig) check(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) slot(key string) api.Slot { return r.node.View().Slot([]byte(key)) }

func (r *rig) dirOf(key string) string { return r.dirs.Local.DataOf(r.slot(key), []byte(key)) }

func (r *rig) restart(key string) {
	r.t.Helper()
	r.check(r.Restart(r.t.Context(), []byte(key)))
}

func (r *rig) delete(key string) {
	r.t.Helper()
	r.check(r.node.Keys.DeleteHere(r.t.Context(), []byte(key)))
}

func (r *rig) limit(limits api.LimitList) {
	r.node.Restrictions.Replace(&api.Restrictions{Limits: &limits}, r.config.Logger)
}

func (r *rig) wantNothingSetAside() {
	r.t.Helper()
	kept, _ := os.ReadDir(r.config.Aside)
	if report := r.auditor.Report(); len(kept) > 0 || report.Differences > 0 {
		r.t.Errorf("set aside: %v; %+v", kept, report)
	}
}

// The size of a fakeDisk.
const (
	diskSize    = 128 * mib
	diskReserve = 16 * mib
	diskInodes  = 1000
)

// fakeDisk is a gauge that does not notice what is written.
type fakeDisk struct {
	freeBytes  atomic.Pointer[func() uint64]
	freeInodes atomic.Uint64
}

func newFakeDisk() *fakeDisk {
	d := new(fakeDisk)
	d.leave(diskSize / 2)
	d.freeInodes.Store(diskInodes)
	return d
}

// leave sets the room beyond the reserve.
func (d *fakeDisk) leave(room int) {
	d.freeBytes.Store(new(func() uint64 { return uint64(diskReserve + room) }))
}

func (d *fakeDisk) bytes() (free, size uint64, err error) {
	return (*d.freeBytes.Load())(), diskSize, nil
}

func (d *fakeDisk) inodes() (free, count uint64, err error) {
	return d.freeInodes.Load(), diskInodes, nil
}
