//go:build e2e && linux

package damage

import (
	"fmt"
	"slices"
)

// mode is the kind of state that a cell is about.
type mode string

const (
	perKey mode = "per-key"
	sqlite mode = "sqlite"
	files  mode = "files"
	kv     mode = "kv"
	member mode = "member"
)

// cluster returns the mode of the cluster that tries a mode. --files needs --sqlite, so one cluster tries both.
func (m mode) cluster() mode {
	if m == files {
		return sqlite
	}
	return m
}

type damage string

const (
	flip       damage = "flip"     // one bit, below the file system
	zero       damage = "zero"     // one block, below the file system
	truncation damage = "truncate" // to about the half
	deletion   damage = "delete"
	removal    damage = "rm-rf" // of the file's directory
	older      damage = "older" // as by cp -p from a backup
	readError  damage = "eio"   // from each read, until the file is replaced
)

type moment string

const (
	asleep   moment = "asleep"    // the key's program has ended, or the service has not used the key for a minute
	idle     moment = "idle"      // the program has its files open
	busy     moment = "busy"      // clients are writing
	stopped  moment = "stopped"   // the process has ended after SIGTERM
	powerCut moment = "power-cut" // of all machines; the damaged one returns first
)

var moments = []moment{asleep, idle, busy, stopped, powerCut}

// isAwake reports whether the programs of keys use their files.
func (m moment) isAwake() bool { return m == idle || m == busy }

// role is what the damaged machine is for a key. A member is the primary if it leads.
type role string

const (
	primary  role = "primary"
	follower role = "follower"
)

// cell is one combination.
type cell struct {
	mode   mode
	moment moment
	kind   *kind
	damage damage
	role   role
}

func (c cell) String() string {
	return fmt.Sprintf("%s/%s/%s/%s/%s", c.mode, c.moment, c.kind.name, c.damage, c.role)
}

func allCells() (cells []cell) {
	for _, k := range kinds {
		for _, m := range k.modes {
			for _, when := range moments {
				for _, d := range []damage{flip, zero, truncation, deletion, removal, older, readError} {
					cells = append(cells, cell{m, when, k, d, primary}, cell{m, when, k, d, follower})
				}
			}
		}
	}
	return slices.DeleteFunc(cells, func(c cell) bool { return !c.exists() })
}

// exists has all rules by which a combination is no cell.
func (c cell) exists() bool {
	k := c.kind
	switch {
	case k.is(working) && c.role == follower, k.is(standby) && c.role == primary:
		return false // only a primary has working files, and only a follower has standby files
	case c.moment == asleep && !k.is(working|standby|code):
		return false // only keys sleep; for the other files, that is the moment idle
	case k.is(whileOpen) && (c.moment == asleep || c.moment == stopped) && (c.damage != older || k.is(disposable)):
		return false // SQLite deletes the file when its last connection closes; only a backup can bring a log back
	case k.is(empty) && c.damage != deletion && c.damage != removal:
		return false // it has no bytes
	case k.is(immutable) && c.damage == older:
		return false // an older copy is the same
	case k.is(lastWrite) && (c.moment != powerCut || c.damage != flip && c.damage != zero && c.damage != truncation):
		return false // that is a cell of the whole file
	case k.is(directory) && c.damage != removal:
		return false
	}
	return true
}

// isDue reports whether a run without a selection tries the cell. The same code writes a node's log and its other own files in each
// mode. So each damage to such a file is tried at each moment, but the modes take turns, beginning with one that the seed draws.
// For a costly file, the moments take turns.
func (c cell) isDue() bool {
	if c.kind.is(costly) {
		return c.moment == moments[randomOf(string(c.mode)+string(c.damage)).IntN(len(moments))]
	}
	var clusters []mode
	for _, m := range c.kind.modes {
		clusters = append(clusters, m.cluster())
	}
	clusters = slices.Compact(clusters)
	turn := randomOf(c.group()+string(c.damage)).IntN(len(clusters)) + slices.Index(moments, c.moment)
	return clusters[turn%len(clusters)] == c.mode.cluster()
}

// trialName is the same for the cells that one cluster tries together.
func (c cell) trialName() string {
	name := fmt.Sprintf("%s,%s,%s,%s", c.mode.cluster(), c.moment, c.group(), c.damage)
	if c.mode == member {
		name += "," + string(c.role)
	}
	return name
}

func (c cell) group() string {
	switch {
	case c.crashesSharedService():
		return c.kind.name
	case c.kind.belongsToKey():
		return "keys"
	case c.damage == removal:
		return "in-" + c.kind.directoryName() // the same damage for all kinds in that directory
	case c.kind.is(disposable):
		return "disposable" // none of them should stop a process, so they do not hide each other
	}
	return c.kind.name
}

// crashesSharedService reports whether the service of all keys can get SIGBUS, because the damage cuts a file that it has mapped. Its
// sidecar then restarts too, which would hide the damage of other cells.
func (c cell) crashesSharedService() bool {
	return c.mode == sqlite && c.kind.name == "wal-index" && c.damage == truncation && c.moment.isAwake()
}
