package keydir

import (
	"cmp"
	"errors"
	"hash/maphash"
	"io"
	"io/fs"
	"os"
	"slices"
	"sync"
	"syscall"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/safedir"
)

// readSize is how many bytes of a file are read at once.
const readSize = 64 << 10

var buffers = sync.Pool{New: func() any { return new([readSize]byte) }}

// open opens the regular file that a pass has seen. Reads leave its time of access alone, if the sidecar owns it.
func (c *cut) open(name string, seen fs.FileInfo) (*os.File, fs.FileInfo, error) {
	file, err := c.root.OpenFile(name, os.O_RDONLY|noAccessTime, 0)
	if errors.Is(err, syscall.EPERM) {
		file, err = c.root.Open(name)
	}
	if err != nil {
		return nil, nil, err
	}
	c.forgetOpen(name)
	info, err := file.Stat()
	if err != nil || !safedir.SameFile(info, seen) {
		return nil, nil, errors.Join(fs.ErrNotExist, file.Close())
	}
	return file, info, nil
}

// readPlain adds a plain file to the cut, if it may have changed.
func (s *survey) readPlain(name string, found sighting) error {
	before, m := s.entryAt(name), found.mark
	isTouched := m&^(markOpened|markRead|markJournaled) != 0 || before.kind != kindPlain || stampOf(found.info) != s.stampAt(name) ||
		before.links != s.links[stampOf(found.info).inode] || s.Program == nil && s.notes[name].isAppended
	if !isTouched && m&markOpened == 0 || s.rests(name, stampOf(found.info), m) && s.writers[name] != nil && m&markClosed == 0 {
		return nil
	}
	file, info, err := s.open(name, found.info)
	if err != nil {
		return err
	}
	defer file.Close()
	if err := s.checkSize(name, info.Size()); err != nil {
		return err
	}
	if s.rests(name, stampOf(info), m) {
		return s.followResting(name, file)
	}
	if s.hasOnlyMoved(name, file, info) {
		s.addMoved(name, info)
		return nil
	}
	if !isTouched {
		if isOpen, err := hasWriter(file); err != nil || !isOpen && s.isAsStored(file, before, m) {
			return err
		}
	}
	if s.writers[name] != nil {
		s.taken[name] |= markMapped
	}
	earlier := s.next[name]
	v, base := s.claim(name, info)
	v.kind, v.size, v.stamp, v.accessed = kindPlain, info.Size(), stampOf(info), accessOf(info)
	changes, err := s.comparePlain(file, v, base, m)
	if err != nil {
		return err
	}
	if isHalf, err := s.isHalfWritten(changes, base, m); isHalf || err != nil {
		return err
	}
	if err := s.judgePlain(changes, base, m); err != nil {
		return err
	}
	if err := s.stagePlain(changes, earlier, base); err != nil {
		return err
	}
	v.accept = func() { s.acceptPlain(v, base, changes.skipped > 0) }
	wasChanged := s.isChanged
	if s.set(v, before, m); (v.lags || s.host.isShared()) && s.writers[name] != nil && !v.isOverwritten && m&markNamed == 0 {
		s.isChanged = wasChanged // it only grows, and its writer is not paused for that
	}
	return nil
}

// isAsStored reports whether a file that the program has only opened can go unread, or has the stored bytes. A response that has them
// waits for this. It reads small files each time, and once those that the wake has left unverified.
func (s *survey) isAsStored(file *os.File, stored entry, m mark) bool {
	note := s.notes[stored.path]
	isDue := stored.size <= readSize || note.isUnverified
	if m&markRead == 0 || !isDue || note.isAppended || s.next[stored.path] != nil {
		return true
	}
	changes, err := s.comparePlain(file, &version{entry: stored}, stored, markChanged|markClosed)
	if err != nil || len(changes.numbers) > 0 {
		return false
	}
	s.notes.change(stored.path, func(n *fileNote) { n.isUnverified = false })
	return true
}

// acceptPlain notes that the store has a version in place of base. lacksHashes says that the version has only those of its end.
func (d *Directory) acceptPlain(v *version, base entry, lacksHashes bool) {
	d.hashes[v.id] = v.hashes
	if lacksHashes {
		delete(d.hashes, v.id)
	}
	isAppended := lacksHashes || v.lags
	d.notes.change(v.path, func(n *fileNote) {
		n.isAppended = isAppended
		n.isUnverified = false
		n.restsAt = stamp{}
		if !v.restsBriefly {
			n.restsAt = v.restsAt
		}
		if d.host.isShared() {
			n.habit = max(n.habit, v.habitSince(base))
		}
	})
	if w := d.writers[v.path]; w != nil {
		w.habit = max(w.habit, appends)
		w.isShared = w.isShared && isAppended
	}
}

func (v *version) habitSince(base entry) habit {
	switch {
	case v.isOverwritten:
		return overwrites
	case base.path == v.path && base.size > 0 && v.size > base.size:
		return appends
	default:
		return unseen
	}
}

// repeats reports whether the commit has the pages of a plain file from an earlier pass. It does not if another file has taken the path,
// even one with the same bytes: see claim.
func (v *version) repeats(earlier *version) bool {
	isSameFile := earlier.kind == kindPlain && earlier.id == v.id && earlier.stamp.inode == v.stamp.inode
	return isSameFile && earlier.size == v.size && slices.Equal(earlier.hashes, v.hashes)
}

// plainChanges are the pages in which a file differs from the store. It implements keystate.Changes.
type plainChanges struct {
	sparseFile
	version *version
	seed    maphash.Seed
	skipped int // pages at its beginning that were not read, and have no hashes
	numbers []uint32

	next   uint32 // the page after that of the last ReadPage
	ahead  []byte // of the file, from that page on
	buffer []byte
}

// comparePlain reads a file, and sets the hashes of its version.
func (s *survey) comparePlain(file *os.File, v *version, base entry, m mark) (*plainChanges, error) {
	c := &plainChanges{sparseFile: sparseFile{file: file}, version: v, seed: s.host.seed, numbers: []uint32{}}
	isAppendOnly := s.host.config.AppendOnly.have(v.path) && s.continues(v, base)
	var stored []uint64
	var err error
	if isAppendOnly && s.Program != nil {
		c.skipped = int(base.size / pageSize)
	} else if stored, err = s.hashesOf(base); err != nil {
		return nil, err
	} else if v.lags = s.mayLag(file, v, base, m); v.lags {
		v.hashes = slices.Clone(stored[:base.size/pageSize])
	} else {
		s.prepareRest(file, v, m)
	}
	v.isOverwritten = v.size < base.size || base.kind == kindDatabase
	if err := s.hashPages(c, stored, base.size); err != nil {
		return nil, err
	}
	if isAppendOnly && v.isOverwritten && s.notes[v.path].isAppended {
		s.host.config.Warn(api.FileWarning{
			Kind: api.FileUnwatched, Path: s.path + "/" + v.path, Remedy: "remove it from --append-only",
			Reason: "it is declared as append-only, and was overwritten; such writes are replicated only when its program has stopped",
		})
	}
	return c, nil
}

// hashPages reads the pages that have no hashes yet, and compares them with those of a stored file.
func (s *survey) hashPages(c *plainChanges, stored []uint64, storedSize int64) error {
	v := c.version
	buffer := buffers.Get().(*[readSize]byte)
	defer buffers.Put(buffer)
	at := int64(c.skipped+len(v.hashes)) * pageSize
	c.holes = holesIn(c.file, span{from: at, to: v.size}, v.size)
	for at < v.size {
		chunk := buffer[:min(readSize, v.size-at)]
		if err := cmp.Or(s.checkWanted(), readAt(c, chunk, at)); err != nil {
			return err
		}
		isHole := len(chunk) == readSize && c.holes.cover(at, len(chunk))
		for page := range slices.Chunk(chunk, pageSize) {
			hash := s.host.zerosHash
			if !isHole {
				hash = maphash.Bytes(c.seed, page)
			}
			v.hashes = append(v.hashes, hash)
			i := int(at / pageSize)
			if i >= len(stored) {
				c.numbers = append(c.numbers, uint32(i+1))
			} else if stored[i] != hash {
				c.numbers = append(c.numbers, uint32(i+1))
				formerPart := page[:min(int64(len(page)), storedSize-at)]
				v.isOverwritten = v.isOverwritten || stored[i] != maphash.Bytes(c.seed, formerPart)
			}
			at += int64(len(page))
		}
	}
	return nil
}

// continues reports whether a file is the one that the store has at its path, and has not shrunk. The inode alone does not tell: a new
// file often gets that of one that was just removed.
func (c *cut) continues(v *version, base entry) bool {
	isSameFile := base.path == v.path && c.stamps.files[v.path].inode == v.stamp.inode && c.taken[v.path]&markNamed == 0
	return isSameFile && base.kind == kindPlain && v.size >= base.size
}

// readAt fills a buffer, with zeros if the file has shrunk. An event follows then.
func readAt(file io.ReaderAt, buffer []byte, at int64) error {
	n, err := file.ReadAt(buffer, at)
	if clear(buffer[n:]); err == io.EOF {
		return nil
	}
	return err
}

// hashesOf returns the hashes of the pages that the store has of a plain file.
func (d *Directory) hashesOf(stored entry) ([]uint64, error) {
	if hashes, areKnown := d.hashes[stored.id]; areKnown || stored.kind != kindPlain {
		return hashes, nil
	}
	files, err := d.host.config.Store.Directory(d.slot, d.key)
	if err != nil {
		return nil, err
	}
	defer files.Close()
	pages := hasher{seed: d.host.seed}
	if err := writeContent(&pages, files, stored); err != nil {
		return nil, err
	}
	d.hashes[stored.id] = pages.hashes
	return pages.hashes, nil
}

// hasher keeps the hash of each write.
type hasher struct {
	seed   maphash.Seed
	hashes []uint64
}

func (h *hasher) Write(page []byte) (int, error) {
	h.hashes = append(h.hashes, maphash.Bytes(h.seed, page))
	return len(page), nil
}

// PageSize implements keystate.Changes.
func (c *plainChanges) PageSize() int { return pageSize }

// PageCount implements keystate.Changes.
func (c *plainChanges) PageCount() uint32 { return uint32((c.version.size + pageSize - 1) / pageSize) }

// Numbers implements keystate.Changes.
func (c *plainChanges) Numbers() []uint32 { return c.numbers }

// ReadPage implements keystate.Changes. The page may have changed since it was compared, so its hash becomes that of what is sent.
func (c *plainChanges) ReadPage(number uint32, dst []byte) error {
	at := int64(number-1) * pageSize
	page := dst[:min(pageSize, c.version.size-at)]
	clear(dst[len(page):])
	var err error
	if number != c.next || c.version.size-at < readSize {
		c.ahead, err = nil, readAt(c, page, at)
	} else {
		if len(c.ahead) == 0 {
			c.buffer = slices.Grow(c.buffer, readSize)
			c.ahead = c.buffer[:readSize]
			err = readAt(c, c.ahead, at)
		}
		c.ahead = c.ahead[copy(page, c.ahead):]
	}
	c.next = number + 1
	c.version.hashes[int(number)-1-c.skipped] = maphash.Bytes(c.seed, page)
	return err
}
