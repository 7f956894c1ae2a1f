package keydir

import (
	"cmp"
	"hash/maphash"
	"os"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/filestat"
)

// plainChanges are the pages in which a file differs from the store. It implements keystate.Changes.
type plainChanges struct {
	filestat.SparseFile
	version *version
	seed    maphash.Seed
	skipped int // pages at its beginning that were not read, and have no hashes
	numbers []uint32

	next   uint32 // the page after that of the last ReadPage
	ahead  []byte // of the file, from that page on
	buffer []byte
}

// comparePlain reads a file, and sets the hashes of its version.
func (c *cut) comparePlain(file *os.File, v *version, base dirstore.Entry, m mark) (*plainChanges, error) {
	changes := &plainChanges{File: file, version: v, seed: c.host.seed, numbers: []uint32{}}
	isAppendOnly := c.host.Local.Config.AppendOnly.Have(v.Path) && c.findings.continues(v, base)
	var stored []uint64
	var err error
	if isAppendOnly && c.how.Program != nil {
		changes.skipped = int(base.Size / dirstore.PageSize)
	} else if stored, err = c.baseline.hashesOf(base); err != nil {
		return nil, err
	} else if c.mayLag(file, v, base, m) {
		v.lags = true
		v.hashes = slices.Clone(stored[:base.Size/dirstore.PageSize])
	} else {
		c.prepareRest(file, v, m)
	}
	v.isOverwritten = v.Size < base.Size || base.Kind == dirstore.KindDatabase
	if err := c.hashPages(changes, stored, base.Size); err != nil {
		return nil, err
	}
	if isAppendOnly && v.isOverwritten && c.baseline.notes[v.Path].isAppended {
		c.host.Local.Config.Warn(api.FileWarning{
			Kind: api.FileUnwatched, Path: c.tree.path + "/" + v.Path, Remedy: "remove it from --append-only",
			Reason: "it is declared as append-only, and was overwritten; such writes are replicated only when its program has stopped",
		})
	}
	return changes, nil
}

// hashPages reads the pages that have no hashes yet, and compares them with those of a stored file.
func (c *cut) hashPages(changes *plainChanges, stored []uint64, storedSize int64) error {
	v := changes.version
	buffer := filestat.Buffers.Get().(*[filestat.ReadSize]byte)
	defer filestat.Buffers.Put(buffer)
	at := int64(changes.skipped+len(v.hashes)) * dirstore.PageSize
	changes.SparseFile = filestat.WithoutHoles(changes.File, at, v.Size, v.Size)
	for at < v.Size {
		chunk := buffer[:min(filestat.ReadSize, v.Size-at)]
		if err := cmp.Or(c.budget.checkWanted(), filestat.ReadAt(changes, chunk, at)); err != nil {
			return err
		}
		isHole := len(chunk) == filestat.ReadSize && changes.Holes.Cover(at, len(chunk))
		for page := range slices.Chunk(chunk, dirstore.PageSize) {
			hash := c.host.zerosHash
			if !isHole {
				hash = maphash.Bytes(changes.seed, page)
			}
			v.hashes = append(v.hashes, hash)
			i := int(at / dirstore.PageSize)
			if i >= len(stored) {
				changes.numbers = append(changes.numbers, uint32(i+1))
			} else if stored[i] != hash {
				changes.numbers = append(changes.numbers, uint32(i+1))
				formerPart := page[:min(int64(len(page)), storedSize-at)]
				v.isOverwritten = v.isOverwritten || stored[i] != maphash.Bytes(changes.seed, formerPart)
			}
			at += int64(len(page))
		}
	}
	return nil
}

// areAll reports whether the file has kept none of the stored pages.
func (c *plainChanges) areAll() bool {
	return c.skipped == 0 && len(c.numbers) == len(c.version.hashes)
}

// PageSize implements keystate.Changes.
func (c *plainChanges) PageSize() int { return dirstore.PageSize }

// PageCount implements keystate.Changes.
func (c *plainChanges) PageCount() uint32 {
	return uint32((c.version.Size + dirstore.PageSize - 1) / dirstore.PageSize)
}

// Numbers implements keystate.Changes.
func (c *plainChanges) Numbers() []uint32 { return c.numbers }

// ReadPage implements keystate.Changes. The page may have changed since it was compared, so its hash becomes that of what is sent.
func (c *plainChanges) ReadPage(number uint32, dst []byte) error {
	at := int64(number-1) * dirstore.PageSize
	page := dst[:min(dirstore.PageSize, c.version.Size-at)]
	clear(dst[len(page):])
	var err error
	if number != c.next || c.version.Size-at < filestat.ReadSize {
		c.ahead = nil
		err = filestat.ReadAt(c, page, at)
	} else {
		if len(c.ahead) == 0 {
			c.buffer = slices.Grow(c.buffer, filestat.ReadSize)
			c.ahead = c.buffer[:filestat.ReadSize]
			err = filestat.ReadAt(c, c.ahead, at)
		}
		c.ahead = c.ahead[copy(page, c.ahead):]
	}
	c.next = number + 1
	c.version.hashes[int(number)-1-c.skipped] = maphash.Bytes(c.seed, page)
	return err
}
