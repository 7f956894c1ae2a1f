package perkey

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"syscall"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/durable"
	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/nodesvc/fulldisk"
	"github.com/stead-io/stead/nodesvc/internal/hosting/program"
)

const (
	// A write can take a key beyond its limit of bytes by as much again, or by excessMin.
	excessMin = 16 << 20
	// While the disk is nearly full, a program is killed whose files take one part in greedShare of it more than the key's replicated state.
	greedShare = 50
	// After so many looks that have found no room, a program is killed for directories that cannot be measured.
	suspectAfter = 40
)

// tooLarge says why a key's last writes are undone. Unlike its problem, it does not pass by itself.
type tooLarge struct{ problem *api.Problem }

func (t tooLarge) Error() string { return t.problem.Detail }

func (a *activation) storedBytes() (int64, error) {
	state, err := a.config.Store.Key(a.slot, a.key)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	return state.Bytes, err
}

// mayGrow is the keydir.Cut.MayGrow of a program.
func (a *activation) mayGrow(bytes int64) error {
	if limit := a.limits().Bytes; limit > 0 {
		if size, err := a.storedBytes(); err != nil {
			return err
		} else if size+bytes-limit > max(limit, excessMin) {
			return tooLarge{api.NewProblem(api.CodeKeyFull, "the key would have %d bytes, and its limit is %d; holes and hard links count", size+bytes, limit)}
		}
	}
	if free, _, err := durable.DiskSpace(a.config.DataDir); err == nil && uint64(bytes) > free {
		return tooLarge{api.NewProblem(api.CodeStorageFull, "the key would grow by %d bytes, more than its node has free; holes and hard links count", bytes)}
	}
	return nil
}

// mayPlace is site.Config.MayPlace. Reads depend on a wake, so it may use the disk's reserve down to the floor.
func (k *Keeper) mayPlace(bytes uint64) error {
	free, size, err := durable.DiskSpace(k.config.DataDir)
	kept := fulldisk.Floor(k.config.Reserve(size))
	if err == nil && bytes+kept > free {
		return fmt.Errorf("its files need %s, and the disk has %s, of which the node keeps %s free: %w",
			humanize.IBytes(bytes), humanize.IBytes(free), humanize.IBytes(kept), syscall.ENOSPC)
	}
	return nil
}

// room is an amount of a disk.
type room struct {
	bytes, files int64
	hasMore      bool // in directories that cannot be measured
}

// allowance returns what a key may take beyond its replicated state. isShort is false if the disk has room for everything.
func (k *Keeper) allowance() (allowed room, isShort bool) {
	allowed = room{bytes: math.MaxInt64, files: math.MaxInt64}
	var disk syscall.Statfs_t
	free, size, err := durable.DiskSpace(k.config.DataDir)
	if err == nil && free < k.config.Reserve(size)+size/greedShare {
		allowed.bytes, isShort = int64(size/greedShare), true
	}
	if syscall.Statfs(k.config.DataDir, &disk) == nil && disk.Ffree < disk.Files/greedShare {
		allowed.files, isShort = int64(disk.Files/greedShare), true
	}
	return allowed, isShort
}

// greed is above 1 for more than what is allowed. It is 1 if that may be so.
func (used room) greed(allowed room) float64 {
	greed := max(float64(used.bytes)/float64(allowed.bytes), float64(used.files)/float64(allowed.files))
	if used.hasMore {
		return max(1, greed)
	}
	return greed
}

func (used room) tooLarge() tooLarge {
	what := fmt.Sprintf("%s and %d files beyond its replicated state", humanize.IBytes(uint64(max(0, used.bytes))), max(0, used.files))
	if used.hasMore {
		what += ", and directories that are too deep or cannot be read"
	}
	return tooLarge{api.NewProblem(api.CodeStorageFull, "the node's disk is nearly full, and the key has %s", what)}
}

// guardDisk kills the program or the operator's command that fills the disk, before the node has to refuse the writes of all keys. For a
// program that counts as a crash.
func (k *Keeper) guardDisk() {
	allowed, isShort := k.allowance()
	if !isShort {
		k.shortLooks = 0
		return
	} else if k.shortLooks++; time.Now().Before(k.nextGuard) {
		return
	}
	defer func(began time.Time) { k.nextGuard = time.Now().Add(measureShare * time.Since(began)) }(time.Now())
	programs := make(map[*activation]*program.Program)
	k.mu.Lock()
	for _, a := range k.tokens {
		if a.alive != nil {
			programs[a] = a.alive
		}
	}
	k.mu.Unlock()
	var greediest *program.Program
	var most room
	for a, p := range programs {
		used := a.unreplicated(p.Written())
		if used.hasMore = used.hasMore && k.shortLooks > suspectAfter; used.greed(allowed) >= max(1, most.greed(allowed)) {
			greediest, most = p, used
		}
	}
	if greediest != nil {
		greediest.Abort(most.tooLarge())
	}
}

// hasLeftTooMuch is the test of guardDisk for a program that has ended before that could look.
func (a *activation) hasLeftTooMuch() bool {
	allowed, isShort := a.keeper.allowance()
	return isShort && a.serves && a.unreplicated().greed(allowed) > 1
}

// unreplicated returns by how much the key's directory and further ones exceed its replicated state.
func (a *activation) unreplicated(further ...string) (used room) {
	for _, path := range append(further, a.dir.Path()) {
		dir, _ := safedir.Trusted.Sub(path) // there may be none
		bytes, files, hasMore := dir.Usage(a.hurried)
		dir.Close()
		used = room{used.bytes + bytes, used.files + files, used.hasMore || hasMore}
	}
	bytes, files := a.keeper.dirs.StoredUsage(a.slot, a.key)
	return room{used.bytes - bytes, used.files - files, used.hasMore}
}
