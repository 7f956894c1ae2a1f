package replication

import (
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/replication/slotlog"
)

const (
	framePayloadMax = 256 << 10 // bytes of records in one urgent frame
	tailRecordsMax  = 1024      // records that a replica may lag behind and still be sent them from memory
	joinLagMax      = 64        // records that a replica may lag behind and still join
)

// sendStart asks a replica to follow this store in the current epoch, if it is connected.
func (p *primary) sendStart(r *progress) {
	r.disconnected()
	r.sent, r.startSentAt = 0, time.Now()
	hello, connected := p.engine.peers.hello(r.replica.Node)
	if !connected || hello.Store != r.replica.Store {
		return
	}
	config := p.slot.config
	p.engine.peers.send(r.replica.Node, Start{
		SlotEpoch: p.slotEpoch(), Primary: config.Primary, ISR: config.ISR,
		History: p.log.meta.History, Last: p.log.last, Commit: p.log.commit,
	})
}

// peerConnected sends Start to a replica that has connected.
func (p *primary) peerConnected(replica api.Replica) {
	if r := p.replicas[replica]; r != nil {
		p.sendStart(r)
	}
}

// peerDisconnected is called when the connection to a replica has ended. What was in flight is lost.
func (p *primary) peerDisconnected(replica api.Replica) {
	r := p.replicas[replica]
	if r == nil {
		return
	}
	r.disconnected()
	if r.owesSince.IsZero() && slices.Contains(p.mustAcknowledge(), replica) {
		r.owesSince = time.Now()
	}
	p.engine.reconciles.add(p.slot)
}

// sendRecords sends the replicas the records that they lack: at once, or by the bulkSender if they may wait.
func (p *primary) sendRecords() {
	for _, r := range p.replicas {
		for r.state == stateReplicate && !r.inBulk && r.sent < p.log.last {
			entries := p.urgentRecords(r)
			if len(entries) == 0 {
				r.inBulk = true
				p.engine.bulk.add(bulkTask{p.slot, r}, p.isRequired(r))
				break
			}
			p.sendUrgent(r, entries)
		}
	}
}

func (p *primary) isRequired(r *progress) bool {
	return slices.Contains(p.mustAcknowledge(), r.replica)
}

// urgentRecords returns the next records that a replica lacks, as far as they are to be sent at once: they are small and in
// memory, and commits wait for the replica, or it is up to date except for them.
func (p *primary) urgentRecords(r *progress) []slotlog.Entry {
	entries := fitting(p.log.inMemory(r.sent+1), framePayloadMax)
	if len(entries) == 0 || !r.live && !p.isRequired(r) {
		return nil
	}
	for i := range entries {
		if len(entries[i].Record) > recordSizeUrgent {
			return entries[:i]
		}
	}
	return entries
}

// fitting returns the first of entries, as many as have sizeMax bytes together, and at least one.
func fitting(entries []slotlog.Entry, sizeMax int) []slotlog.Entry {
	size := 0
	for i := range entries {
		if size += entryHead + len(entries[i].Record); i > 0 && size > sizeMax {
			return entries[:i]
		}
	}
	return entries
}

// sendUrgent sends a replica records that follow what was sent before.
func (p *primary) sendUrgent(r *progress, entries []slotlog.Entry) {
	if !p.engine.peers.send(r.replica.Node, Append{SlotEpoch: p.slotEpoch(), Commit: p.log.commit, Entries: entries}) {
		r.disconnected() // Start is sent once there is a connection again
		return
	}
	r.sentUpTo(entries[len(entries)-1].Seq)
}
