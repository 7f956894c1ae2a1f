//go:build e2e && linux

package damage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/wait"
)

const (
	// beatsMax is how long the doctor may take to say what a node has logged.
	beatsMax = 15 * time.Second
	// aloneTime is how long clients wait for the damaged node while the sound one is still down after a power cut.
	aloneTime = 3 * time.Second
)

func tryNodes(base *trial) map[cell]evidence {
	r := &nodeTrial{trial: base}
	r.start()
	r.addTenants()
	r.fill()
	for _, n := range r.tenants {
		n.early = len(n.acked)
	}
	r.operate = r.removeStrandingNode
	r.harmAtMoment()
	r.settle()
	r.use()
	if r.moment != stopped && r.moment != powerCut && !r.isAboutKeys() {
		r.restartVictim()
	}
	r.takeOver()
	r.check()
	r.putBack()
	r.checkKinds()
	found := make(map[cell]evidence)
	for _, c := range r.cells {
		found[c] = r.evidenceOf(r.targetOfCell(c))
	}
	r.readSoundReplica()
	for c, e := range found {
		for _, n := range r.subjects[c] {
			e.served, e.lasting, e.final = append(e.served, n.served...), append(e.lasting, n.lasting...), append(e.final, n.final...)
			e.refusal, e.outage = cmp.Or(e.refusal, n.refusal), cmp.Or(e.outage, n.outage)
			e.isPutBack = e.isPutBack || n.isPutBack
			e.isUndeleted = e.isUndeleted || n.isUndeleted
		}
		found[c] = e
	}
	return found
}

func (r *nodeTrial) harmAtMoment() {
	switch r.moment {
	case asleep:
		r.sleep()
		r.harm()
	case idle:
		r.harm()
	case busy:
		r.harmUnderLoad()
	case stopped:
		r.victim.stop()
		r.harm()
		r.victim.start()
	case powerCut:
		r.disk.Sync()
		r.all((*tenant).note)
		r.cutPower()
		r.harm()
		r.returnFirst()
	}
}

// harmUnderLoad does the damage when each client has written, and lets each go on for some more writes.
func (r *nodeTrial) harmUnderLoad() {
	var begun, harming sync.WaitGroup
	var isHarmed atomic.Bool
	begun.Add(len(r.tenants))
	harming.Go(func() {
		begun.Wait()
		r.harm()
		isHarmed.Store(true)
	})
	r.each(func(n *tenant, ctx context.Context) {
		_ = n.note(ctx) // only acknowledged notes count
		begun.Done()
		for left := 2; left > 0 && ctx.Err() == nil; {
			if _ = n.note(ctx); isHarmed.Load() {
				left--
			}
		}
	})
	harming.Wait()
}

// returnFirst starts the sound node only after the damaged one has had the chance to take all slots.
func (r *nodeTrial) returnFirst() {
	for _, u := range r.units {
		if u != r.other {
			u.start()
		}
	}
	r.unsettled = r.await(func() error {
		if !r.victim.hasFailed && (r.status(r.other) != api.NodeDown || !r.hasRegistered()) {
			return errors.New("n1 has not registered after the power cut, or n2 is not down")
		}
		return nil
	})
	r.each(func(n *tenant, ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, aloneTime)
		defer cancel()
		_ = n.look(ctx) // the node need not serve, but what it serves has to be right
	})
	r.other.start()
}

func (r *nodeTrial) hasRegistered() bool {
	return strings.Contains(r.victim.log()[r.victim.read:], "msg=registered") && r.status(r.victim) == api.NodeUp
}

func (r *nodeTrial) status(u *unit) api.NodeStatus {
	node, _ := r.c.Client.Node(r.t.Context(), api.NodeID(u.Name)) // after an error, the status is ""
	return node.Status
}

// removeStrandingNode is what the manual says for a node that stays down, if it alone was in sync for some slots.
func (r *nodeTrial) removeStrandingNode() {
	if !r.victim.hasFailed || r.isRemoved {
		return
	}
	if r.other.isStopped {
		r.other.start()
	}
	if r.status(r.victim) != api.NodeDown || r.status(r.other) != api.NodeUp {
		return
	}
	feed, err := r.c.Client.Slots(r.t.Context())
	if err == nil && slices.ContainsFunc(feed.Slots, func(slot api.SlotConfig) bool { return !slot.Holds(api.NodeID(r.other.Name)) }) {
		_, err = r.stead(r.t.Context(), "", "nodes", "remove", r.victim.Name, "--force")
		r.isRemoved = err == nil
	}
}

// settle waits until the cluster is at rest, or until the victim stays down: the change that replaces it cannot end with two nodes.
func (r *nodeTrial) settle() {
	if r.unsettled == nil {
		r.unsettled = r.await(func() error {
			if r.victim.hasFailed {
				return nil
			}
			return r.c.CheckSettled()
		})
	}
}

// use lets each client write and read. Some write first, so that a write builds on the damage before a read can find it.
func (r *nodeTrial) use() {
	readsFirst := make(map[*tenant]bool)
	for _, n := range r.tenants {
		readsFirst[n] = r.random.IntN(2) == 0
	}
	r.each(func(n *tenant, ctx context.Context) {
		if readsFirst[n] {
			n.insist(ctx, n.look)
		}
		n.insist(ctx, n.note)
		n.insist(ctx, n.look)
	})
}

// restartVictim brings out damage in files that a node reads only at its start.
func (r *nodeTrial) restartVictim() {
	if !r.victim.hasFailed {
		r.askDoctor()
		r.victim.stop()
		r.victim.start()
		r.settle()
	}
}

// takeOver lets the victim serve the keys of which it was a follower. Clients write only if its store is sound: a write that only a
// damaged store has would need a second replica.
func (r *nodeTrial) takeOver() {
	if r.victim.hasFailed || r.unsettled != nil || !slices.ContainsFunc(r.tenants, func(n *tenant) bool { return n.role == follower }) {
		return
	}
	r.other.stop()
	r.each(func(n *tenant, ctx context.Context) {
		if n.role == follower {
			n.insist(ctx, n.look)
			if r.isAboutKeys() {
				n.insist(ctx, n.note)
			}
		}
	})
	r.other.start()
	r.settle()
}

// check is what an operator does who suspects damage.
func (r *nodeTrial) check() {
	if !r.victim.hasFailed {
		r.during(func(ctx context.Context) { r.checked, _ = r.stead(ctx, "", "slots", "check", "--timeout", "5s") }) // the output has the result
		r.settle()
		r.each((*tenant).lookAgain)
	}
	r.askDoctor()
	if slices.ContainsFunc(r.targets, r.isNamed) {
		wait.Within(beatsMax, func() bool {
			if r.supervise(); len(r.findings) == 0 && r.victim.failures == 0 {
				r.askDoctor()
			}
			return len(r.findings) > 0 || r.victim.failures > 0
		})
	} else if g := r.targets[0]; g.kind.is(bulky) { // an obsolete one stays until the next sweep
		wait.Within(beatsMax, func() bool { _, err := os.Lstat(g.path); return err != nil })
	}
}

// putBack is what the operator does for a key that is still wrong. If the notes are in the damaged file, that undoes the later ones.
func (r *nodeTrial) putBack() {
	for _, c := range r.cells {
		for _, n := range r.subjects[c] {
			if len(n.lasting) == 0 || !r.isAboutKeys() {
				continue
			}
			r.during(func(ctx context.Context) {
				_, err := r.stead(ctx, "", "keys", "put-back", n.key, "--partial", "--yes") // the verdict names each file that is still missing
				n.isPutBack = err == nil
				if !n.isPutBack && c.mode == perKey {
					_, err = r.stead(ctx, "", "keys", "put-back", n.key, "--deleted", "--replace", "--partial", "--yes")
					n.isUndeleted = err == nil
				}
			})
			isUndone := n.isPutBack || n.isUndeleted
			if isUndone && c.parts()&notes != 0 {
				n.acked = n.acked[:n.early]
			}
		}
	}
}

// readSoundReplica stops the victim, and reads all keys as a client and by an export.
func (r *nodeTrial) readSoundReplica() {
	r.victim.stop()
	r.victim.hasFailed = true
	r.each(func(n *tenant, ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, wait.Limit)
		defer cancel()
		var err error
		_ = wait.Poll(ctx, func() error {
			if n.final, err = n.read(ctx); err != nil && strings.HasPrefix(err.Error(), "422") {
				return nil // the service itself cannot read its files
			}
			return err
		})
		if err != nil {
			n.final = append(n.final, flaw{theRest, fmt.Sprint("a read fails: ", err)})
		}
	})
	if r.other.failures > 0 {
		r.t.Errorf("the sound node has ended: %s", r.other.lastWords)
	}
	if r.mode != kv {
		r.examineExport()
	}
}

func (r *nodeTrial) examineExport() {
	out := filepath.Join(r.dir, "export")
	exports := map[bool][]string{false: {"export", "--directories", out + "/{key}/"}, true: {"export", "--sqlite", out + "/{key}.db"}}
	for isSQLite, args := range exports {
		flags := len(args)
		for _, n := range r.tenants {
			if isSQLite == (n.mode == sqlite) {
				args = append(args, n.key)
			}
		}
		if len(args) > flags {
			_, _ = r.stead(r.t.Context(), "", args...) // a key that it cannot export is missing below
		}
	}
	for _, n := range r.tenants {
		found, err := readPlain(filepath.Join(out, n.key))
		path := filepath.Join(out, n.key+".db")
		if n.mode == perKey {
			path = filepath.Join(out, n.key, n.key+".db")
		}
		if _, missing := os.Stat(path); missing == nil {
			found, err = readExportedDatabase(path)
		}
		if err != nil {
			n.final = append(n.final, flaw{theRest, fmt.Sprint("the export is damaged: ", err)})
		} else {
			n.final = append(n.final, n.compare(found)...)
		}
	}
}
