package perkey

import (
	"fmt"
	"math"
	"syscall"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/durable"
	"github.com/stead-io/stead/internal/margin"
	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/nodesvc/fulldisk"
	"github.com/stead-io/stead/nodesvc/internal/hosting/program"
)

const (
	// While the disk is nearly full, a program is killed whose files take one part in greedShare of it more than the key's replicated state.
	greedShare = 50
	// After so many looks that have found no room, a program is killed for directories that cannot be measured.
	suspectAfter = 40
)

// disk is the one with the sidecar's data directory.
type disk struct {
	gauge
	reserve func(size uint64) uint64 // see Config.Reserve
}

// gauge measures a disk.
type gauge interface {
	bytes() (free, size uint64, err error)
	inodes() (free, count uint64, err error)
}

// diskOf is the gauge of the disk that has a directory.
type diskOf string

func (dir diskOf) bytes() (free, size uint64, err error) { return durable.DiskSpace(string(dir)) }

func (dir diskOf) inodes() (free, count uint64, err error) {
	var stat syscall.Statfs_t
	err = syscall.Statfs(string(dir), &stat)
	return stat.Ffree, stat.Files, err
}

// isFull reports whether less than one part in freeShare is free.
func (d disk) isFull() bool {
	free, size, err := d.bytes()
	return err == nil && free < size/freeShare
}

// isShort reports whether the disk is close to its reserve, in which writes are refused. Freed space takes a while to return.
func (d disk) isShort() bool {
	free, size, err := d.bytes()
	return err == nil && free < d.reserve(size)+size/greedShare
}

// mayPlace is localdirs.Config.MayPlace. Reads depend on a wake, so it may use the disk's reserve down to the floor.
func (d disk) mayPlace(bytes uint64) error {
	free, size, err := d.bytes()
	kept := fulldisk.Floor(d.reserve(size))
	if err == nil && bytes+kept > free {
		return fmt.Errorf("its files need %s, and the disk has %s, of which the node keeps %s free: %w",
			humanize.IBytes(bytes), humanize.IBytes(free), humanize.IBytes(kept), syscall.ENOSPC)
	}
	return nil
}

// mayReplicate refuses files whose copy in the store would not fit.
func (d disk) mayReplicate(bytes int64) error {
	free, _, err := d.bytes()
	if err != nil || bytes <= int64(free) {
		return nil
	}
	problem := api.NewProblem(api.CodeStorageFull, "the key would grow by %d bytes, more than its node has free; holes and hard links count", bytes)
	return tooLarge{problem, api.SizeCauseDisk, problem.Detail}
}

// spaces returns the room beyond the reserve, and the free inodes. What cannot be measured has no limit.
func (d disk) spaces() (bytes, inodes margin.Space) {
	if free, size, err := d.bytes(); err == nil {
		bytes = margin.Space{Room: int64(free) - int64(d.reserve(size)), Size: int64(size)}
	}
	if free, count, err := d.inodes(); err == nil && count <= math.MaxInt64 {
		inodes = margin.Space{Room: int64(free), Size: int64(count)}
	}
	return bytes, inodes
}

// room is an amount of a disk.
type room struct {
	bytes, files int64
	hasMore      bool // in directories that cannot be measured
}

// allowance returns what a key may take beyond its replicated state. isShort is false if the disk has room for everything.
func (d disk) allowance() (allowed room, isShort bool) {
	allowed = room{bytes: math.MaxInt64, files: math.MaxInt64}
	free, size, err := d.bytes()
	if err == nil && free < d.reserve(size)+size/greedShare {
		allowed.bytes, isShort = int64(size/greedShare), true
	}
	if free, count, err := d.inodes(); err == nil && free < count/greedShare {
		allowed.files, isShort = int64(count/greedShare), true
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
	problem := api.NewProblem(api.CodeStorageFull, "the node's disk is nearly full, and the key has %s", what)
	return tooLarge{problem, api.SizeCauseUnreplicated, problem.Detail}
}

// hasLeftTooMuch is the test of guardDisk for a program that has ended before that could look.
func (c *cutter) hasLeftTooMuch() bool {
	allowed, isShort := c.shared.disk.allowance()
	return isShort && c.activation.serves() && c.unreplicated().greed(allowed) > 1
}

// unreplicated returns by how much the key's directory and further ones exceed its replicated state.
func (c *cutter) unreplicated(further ...string) (used room) {
	for _, path := range append(further, c.dir.Path()) {
		dir, _ := safedir.Trusted.Sub(path) // there may be none
		bytes, files, hasMore := dir.Usage(c.activation.hurried)
		dir.Close()
		used = room{used.bytes + bytes, used.files + files, used.hasMore || hasMore}
	}
	bytes, files := c.shared.dirs.Local.StoredUsage(c.slot, c.key)
	return room{used.bytes - bytes, used.files - files, used.hasMore}
}

// guardDisk kills the program or the operator's command that fills the disk, before the node has to refuse the writes of all keys. For a
// program that counts as a crash. While only large keys are refused, it just names the programs that take the room, and looks less often.
func (m *monitor) guardDisk() {
	allowed, isShort := m.disk.allowance()
	share := time.Duration(measureShare)
	if isShort {
		m.shortLooks++
	} else {
		m.shortLooks, share = 0, sizeRestShare
	}
	isWorthALook := isShort || m.margins.isOwnTight()
	if !isWorthALook || time.Since(m.guardedAt) < share*m.guardTook {
		return
	}
	defer func(began time.Time) { m.guardedAt, m.guardTook = time.Now(), time.Since(began) }(time.Now())
	var greediest *program.Program
	var most room
	for a, p := range m.roster.running() {
		used := a.files.unreplicated(p.Written())
		used.bytes += p.DeletedBytes(m.config.DataDir)
		if p.Outside != nil { // these are replicated through their copies
			bytes, files := p.Outside.Usage()
			used.bytes -= bytes
			used.files -= files
		}
		used.hasMore = used.hasMore && m.shortLooks > suspectAfter
		m.noteUnreplicated(a, used)
		if used.greed(allowed) >= max(1, most.greed(allowed)) {
			greediest, most = p, used
		}
	}
	if greediest != nil {
		greediest.Abort(most.tooLarge())
	}
}

// noteUnreplicated names a key whose program guardDisk would kill if the disk were nearly full.
func (m *monitor) noteUnreplicated(a *activation, used room) {
	space, _ := m.disk.spaces()
	if a.serves() && space.Size > 0 && used.bytes > space.Size/greedShare {
		reason := fmt.Sprintf("the disk of node %s has %s of room, and the key has %s beyond its replicated state",
			m.config.Node.ID(), formatBytes(space.Room), formatBytes(used.bytes))
		m.large.note(a.slot, a.key, incident{state: api.SizeNear, cause: api.SizeCauseUnreplicated, reason: reason})
	}
}
