package replication

import (
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
)

// receivedSeal is the primary's promise to serve no more requests in an epoch, so that this store can take over.
type receivedSeal struct {
	from  api.NodeID
	epoch api.Epoch
	last  seq // where the primary's log ends
}

// onSeal handles the primary's seal: this store is to take over the slot.
func (f *follower) onSeal(from api.Replica, m Seal) {
	if hello, connected := f.engine.peers.hello(from.Node); connected && m.Leaving {
		f.engine.stopping.add(from.Node, hello.Nonce)
	}
	switch {
	case f.isOutdated(m.Epoch):
		f.sendStale(from)
	case m.Epoch == f.log.meta.AdoptedEpoch && f.following == from:
		f.seal = &receivedSeal{from: from.Node, epoch: m.Epoch, last: m.Last}
		f.engine.reconciles.add(f.slot)
	}
}

// reconcile takes a follower's next step: to tell the control plane about its log, to take over a slot that the primary has sealed,
// or to delete state that this store should no longer have. It reports whether to call it again soon.
func (f *follower) reconcile() (again bool) {
	switch {
	case f.owesReport():
		return f.reportLog()
	case f.owesDamage():
		return f.reportDamage()
	case f.isDisputing():
		return f.proposeDispute()
	case f.seal != nil:
		return f.takeOver()
	case f.mayDeleteState():
		f.work = workDeleting
		f.engine.workers.add(f.slot)
	}
	return false
}

// takeOver proposes this store as primary once its disk has all of the primary's log.
func (f *follower) takeOver() (again bool) {
	s, adopted := f.slot, f.log.meta.AdoptedEpoch
	if f.seal.epoch != adopted || f.seal.epoch != s.config.Epoch {
		f.seal = nil
		return false
	}
	durable, _ := f.log.mark.load()
	if !s.isProposing && ownership.MayTransfer(adopted, f.seal.epoch, durable, f.seal.last) {
		s.propose(ownership.Transfer, f.engine.options.Self, f.isrAfterTransfer(), false)
	}
	return true
}

// isrAfterTransfer is the in-sync set with this store as primary. The previous primary leaves it if it is not wanted and
// enough replicas are up without it.
func (f *follower) isrAfterTransfer() []api.Replica {
	s := f.slot
	isr, previous := slices.Clone(s.config.ISR), s.config.Primary
	remaining := 0
	for _, replica := range isr {
		isUp := s.isSelf(replica) || f.engine.cluster.isUp(replica)
		if isUp && replica != previous {
			remaining++
		}
	}
	if len(s.want) == 0 || s.isWanted(previous.Node) || remaining < f.engine.cluster.replicaCount() {
		return isr
	}
	return slices.DeleteFunc(isr, func(replica api.Replica) bool { return replica == previous })
}

// onOpened handles the message of the store that took over: it serves the slot. Waiting requests are sent there at once.
func (f *follower) onOpened(from api.Replica, m Opened) {
	s := f.slot
	if f.engine.cluster.isFormerEpoch(m.Epoch) || m.Epoch <= s.config.Epoch || m.Epoch <= f.log.meta.AdoptedEpoch {
		return
	}
	s.configPosition = 0
	s.setConfig(slotConfig{Epoch: m.Epoch, Primary: from, ISR: m.ISR})
	f.engine.reconciles.add(s)
}
