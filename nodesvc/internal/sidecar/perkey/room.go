package perkey

import (
	"errors"
	"io/fs"
	"maps"
	"slices"
	"syscall"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/durable"
	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/nodesvc/internal/chans"
)

const (
	// A write can take a key beyond its limit of bytes by as much again, or by excessMin.
	excessMin = 16 << 20
	// While the disk is nearly full, a program is killed whose files take one part in greedShare of it more than the key's replicated state.
	greedShare = 50
)

// tooLarge says why a key's last writes are undone. Unlike its problem, it does not pass by itself.
type tooLarge struct{ problem *api.Problem }

func (t tooLarge) Error() string { return t.problem.Detail }

func (l *life) storedBytes() (int64, error) {
	state, err := l.config.Store.Key(l.slot, l.key)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	return state.Bytes, err
}

// mayGrow is the keydir.Cut.MayGrow of a program.
func (l *life) mayGrow(bytes int64) error {
	if limit := l.limits().Bytes; limit > 0 {
		if size, err := l.storedBytes(); err != nil {
			return err
		} else if size+bytes-limit > max(limit, excessMin) {
			return tooLarge{api.NewProblem(api.CodeKeyFull, "the key would have %d bytes, and its limit is %d; holes and hard links count", size+bytes, limit)}
		}
	}
	if free, _, err := durable.DiskSpace(l.config.DataDir); err == nil && uint64(bytes) > free {
		return tooLarge{api.NewProblem(api.CodeStorageFull, "the key would grow by %d bytes, more than its node has free; holes and hard links count", bytes)}
	}
	return nil
}

// room is an amount of a disk.
type room struct{ bytes, files int64 }

// guardDisk kills the program that fills the disk, before the node has to refuse the writes of all keys.
func (k *Keeper) guardDisk() {
	var disk syscall.Statfs_t
	if time.Now().Before(k.nextGuard) || syscall.Statfs(k.config.DataDir, &disk) != nil {
		return
	}
	free, size, _ := durable.DiskSpace(k.config.DataDir) // as Statfs
	lacksBytes, lacksFiles := free < k.config.Reserve(size)+size/greedShare, disk.Ffree < disk.Files/greedShare
	if !lacksBytes && !lacksFiles {
		return
	}
	defer func(began time.Time) { k.nextGuard = time.Now().Add(measureShare * time.Since(began)) }(time.Now())
	k.mu.Lock()
	lives := slices.DeleteFunc(slices.Collect(maps.Values(k.tokens)), func(l *life) bool { return !l.serves || !chans.IsClosed(l.ready) })
	k.mu.Unlock()
	var greediest *life
	var most room
	for _, l := range lives {
		used := l.unreplicated()
		if lacksFiles && used.files > max(most.files, int64(disk.Files/greedShare)) || lacksBytes && used.bytes > max(most.bytes, int64(size/greedShare)) {
			greediest, most = l, used
		}
	}
	if greediest != nil {
		greediest.fail(tooLarge{api.NewProblem(api.CodeStorageFull, "the node's disk is nearly full, and the key has %s and %d files beyond its replicated state",
			humanize.IBytes(uint64(max(0, most.bytes))), max(0, most.files))}, false)
	}
}

// unreplicated returns by how much the files of a program that is ready exceed the key's replicated state.
func (l *life) unreplicated() (used room) {
	for _, path := range []string{l.dir.Path(), l.program.run} {
		dir, _ := safedir.Trusted.Sub(path) // there may be none
		bytes, files := dir.Usage(l.stopping)
		dir.Close()
		used = room{used.bytes + bytes, used.files + files}
	}
	bytes, files := l.dirs.StoredUsage(l.slot, l.key)
	return room{used.bytes - bytes, used.files - files}
}
