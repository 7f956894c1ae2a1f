package perkey

import (
	"slices"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/fulldisk"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/localdirs"
)

// namedMax is how many of the files that have returned are named in a line of a log.
const namedMax = 100

// loss says that a key's program has failed, and that its directory is gone or may be about to go: a program often fails before rm -r
// has taken all its files.
type loss struct {
	slot     api.Slot
	version  uint64 // of the key's index then
	at       time.Time
	isProven bool
}

// losses has the keys with a loss, until their deleted files have returned, or their directories have stayed.
type losses struct {
	config *Config
	dirs   *keydir.Host
	byKey  sync.Map // key → loss
}

func (s *losses) has(key string) bool {
	_, isNoted := s.byKey.Load(key)
	return isNoted
}

func (s *losses) forget(key []byte) { s.byKey.Delete(string(key)) }

// note is called before the directory of a failed program is closed.
func (s *losses) note(a *activation, dir *keydir.Directory) {
	l := loss{slot: a.slot, version: dir.Version(), at: time.Now(), isProven: !dir.IsInPlace()}
	if l.isProven || dir.IsGuarded() { // otherwise the guard has done its work, and the sidecar itself moves the directory away
		s.byKey.Store(string(a.key), l)
	}
}

// returnVanished has the last deleted files return if the key's directory has proved gone. The directory is closed.
func (s *losses) returnVanished(a *activation) error {
	noted, isNoted := s.byKey.Load(string(a.key))
	if !isNoted {
		return nil
	}
	l := noted.(loss)
	version, err := s.config.Store.DirectoryVersion(a.slot, a.key)
	if err != nil {
		return err
	}
	if version != l.version { // another node or an operator has changed the key since
		s.byKey.Delete(string(a.key))
		return nil
	}
	if !l.isProven && s.dirs.Local.HasData(a.slot, a.key) {
		return nil
	}
	l.isProven = true
	s.byKey.Store(string(a.key), l)
	paths, err := s.dirs.Local.UndeleteLast(a.slot, a.key, l.at, func(records [][]byte) error {
		return a.update(fulldisk.Freeing(a.held), dirstore.Each(records)) // it takes no room, and the key's reads wait for it
	})
	if err != nil && api.CodeOf(err) != api.CodeTooLarge {
		return err
	}
	s.byKey.Delete(string(a.key))
	for named := range slices.Chunk(paths, namedMax) {
		s.config.Logger.Warn("a key's directory has vanished, so the files that were deleted in the minute before have returned",
			"key", string(a.key), "files", len(paths), "paths", named,
			"remedy", "delete those again that the program had deleted; stead keys kept KEY --deleted lists the files that have not returned")
	}
	return err
}

// sweep does for sleeping keys what their next wake would, and forgets the directories that have stayed.
func (s *losses) sweep(whileAsleep func(slot api.Slot, key []byte, job job) error) {
	for key, noted := range s.byKey.Range {
		l := noted.(loss)
		isServed := s.config.Node.Owns(l.slot)
		if isServed {
			_ = whileAsleep(l.slot, []byte(key.(string)), s.returnVanished) // the next sweep tries again
		}
		hasStayed := !l.isProven && time.Since(l.at) > localdirs.ReturnWindow
		if hasStayed || !isServed {
			s.byKey.CompareAndDelete(key, l)
		}
	}
}
