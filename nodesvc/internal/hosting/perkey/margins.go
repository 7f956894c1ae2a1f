package perkey

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/dustin/go-humanize"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/margin"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir"
)

// How many bytes of a disk a new byte of a key still takes. The directory, the log and the store each have a copy.
const (
	costOfAnnounced = 4 // an upload that has not begun; the fourth is for the store's compactions, or a program's temporary file
	costOfReceived  = 3 // the program has the byte, and the replicas do not
	costOfWritten   = 2 // as before, without what is only likely: a program is killed for it
)

// margins compares keys with the room on the disks of their replicas. Package margin has the rule.
type margins struct {
	config *Config
	disk   disk
	dirs   *keydir.Host
}

// supply is the bytes or the inodes of a node's disk.
type supply struct {
	margin.Space
	node     api.NodeID
	isInodes bool
}

// shortage says that a key is close to its margin, or beyond it.
type shortage struct {
	supply
	standing       margin.Standing
	stored, growth int64 // of the key, in the unit of the supply
	needed         int64 // of the supply, for that growth
}

// ownSupplies returns nil if the cluster has no margins.
func (m *margins) ownSupplies() []supply {
	view := m.config.Node.View()
	if view == nil || !view.Settings.DiskMargin {
		return nil
	}
	bytes, inodes := m.disk.spaces()
	id := m.config.Node.ID()
	return []supply{{bytes, id, false}, {inodes, id, true}}
}

// withFollowers adds the disks of a slot's followers to ownSupplies, as far as the leader has called them short.
func (m *margins) withFollowers(own []supply, slot api.Slot) []supply {
	short := m.config.Node.Membership.ShortDisks()
	if own == nil || len(short) == 0 {
		return own
	}
	all, table := slices.Clone(own), m.config.Node.View().Table
	for _, index := range table.ReplicasOf(slot) {
		replica, _ := table.Node(index)
		i := slices.IndexFunc(short, func(disk api.ShortDisk) bool { return disk.Node == replica.ID })
		if i >= 0 && replica.ID != m.config.Node.ID() {
			all = append(all, supply{Space: spaceOf(short[i]), node: replica.ID})
		}
	}
	return all
}

func spaceOf(disk api.ShortDisk) margin.Space {
	return margin.Space{Room: int64(disk.Room), Size: int64(disk.Size)}
}

func (m *margins) supplies(slot api.Slot) []supply { return m.withFollowers(m.ownSupplies(), slot) }

// isTight reports whether the largest keys of a slot are refused for lack of bytes, or will be in a moment.
func (m *margins) isTight(slot api.Slot) bool {
	return slices.ContainsFunc(m.supplies(slot), supply.lacksBytes)
}

// isOwnTight is isTight for the node's own disk.
func (m *margins) isOwnTight() bool { return slices.ContainsFunc(m.ownSupplies(), supply.lacksBytes) }

func (s supply) lacksBytes() bool { return !s.isInodes && s.IsTight() }

// find returns the worst shortage of a key that grows, or nil if none has at least some standing. It reads the store only if a disk is short.
func (m *margins) find(slot api.Slot, key []byte, growth keydir.Growth, cost int64, atLeast margin.Standing) (worst *shortage) {
	if m.config.Node.Restrictions.RuleOf(key).HasOwnBytes {
		return nil
	}
	for _, s := range m.supplies(slot) {
		found := shortage{supply: s, growth: growth.Bytes, needed: cost * growth.Bytes}
		if s.isInodes {
			found.growth, found.needed = growth.Files, 0 // the files exist already
		}
		if s.Worst(found.needed) < atLeast {
			continue
		}
		found.stored = m.sizeOf(slot, key, s.isInodes)
		found.standing = s.Judge(found.stored+found.growth, found.needed)
		if found.standing >= atLeast {
			worst, atLeast = &found, found.standing+1
		}
	}
	return worst
}

// sizeOf returns 0 if the store cannot be read. The key's next cut then fails with that error.
func (m *margins) sizeOf(slot api.Slot, key []byte, inInodes bool) int64 {
	if inInodes {
		_, files := m.dirs.Local.StoredUsage(slot, key)
		return files
	}
	bytes, _ := m.storedBytes(slot, key)
	return bytes
}

func (m *margins) storedBytes(slot api.Slot, key []byte) (int64, error) {
	state, err := m.config.Store.Key(slot, key)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	return state.Bytes, err
}

func (s *shortage) incident() incident {
	state := api.SizeRefused
	if s.standing == margin.Near {
		state = api.SizeNear
	}
	return incident{state: state, cause: api.SizeCauseDisk, reason: s.reason(), isLasting: s.growth == 0}
}

// reason is for operators. Clients get problem, which has no figures of a node's disk.
func (s *shortage) reason() string {
	room, kept := max(0, s.Room), s.Of(s.stored+s.growth)
	if s.isInodes {
		return fmt.Sprintf("the disk of node %s has %d free inodes, and the key's margin is %d", s.node, room, kept)
	}
	text := fmt.Sprintf("the disk of node %s has %s of room", s.node, formatBytes(room))
	if s.needed > 0 {
		text += fmt.Sprintf(", a write of %s may take %s", formatBytes(s.growth), formatBytes(s.needed))
	}
	return text + ", and the key's margin is " + formatBytes(kept)
}

func (s *shortage) problem() *api.Problem {
	problem := api.NewProblem(api.CodeKeyFull, "the key may not grow so far: its disks keep their last room for smaller keys")
	problem.RetryAfter = fullRetryAfter
	return problem.WithNext("send less, or delete some of its data; an operator sees more with: stead doctor")
}

func formatBytes(bytes int64) string { return humanize.IBytes(uint64(max(0, bytes))) }
