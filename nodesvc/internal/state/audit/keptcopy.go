package audit

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/durable"
	"github.com/stead-io/stead/nodesvc/internal/state/filewarnings"
)

// keptCopy is the copy of a Loser on its way to the disk. It gets the name of a whole one only when all of it is there.
type keptCopy struct {
	warning   api.FileWarning
	file      *os.File // nil: it could not be created
	wholePath string   // empty: it lacks some bytes
	err       error
}

// writeCopy writes up to room bytes of a loser. The caller calls syncCopies.
func (a *Auditor) writeCopy(loser Loser, warning api.FileWarning, room int64) *keptCopy {
	pathAt := func(at time.Time, isWhole bool) string {
		return filepath.Join(a.config.Aside, filewarnings.WithLife(filewarnings.StoredName(loser.Name, at, isWhole), loser.Life))
	}
	at := time.Now()
	for exists(pathAt(at, true)) || exists(pathAt(at, false)) {
		at = at.Add(time.Second)
	}
	warning.Path, warning.KeptAt = loser.Path, pathAt(at, false)
	c := &keptCopy{warning: warning, err: durable.MakeDirectories(a.config.Aside, 0o700)}
	if c.err == nil {
		c.file, c.err = os.OpenFile(warning.KeptAt, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	}
	if c.err != nil {
		return c
	}
	filewarnings.SetOrigin(c.file, loser.Path)
	written, err := loser.writeTo(c.file, room)
	a.kept.Add(max(written, filewarnings.StoredBytesMin))
	if c.err = err; written == loser.Size {
		c.wholePath = pathAt(at, true)
	}
	return c
}

// syncCopies makes copies durable. It tells the operator of each, also after an error.
func (a *Auditor) syncCopies(copies ...*keptCopy) error {
	if len(copies) == 0 {
		return nil
	}
	var syncing sync.WaitGroup
	for _, c := range copies {
		if c.file != nil {
			syncing.Go(c.close)
		}
	}
	syncing.Wait()
	err := durable.SyncNames(a.config.Aside)
	for _, c := range copies {
		if a.config.Warn(c.warning); c.err != nil {
			err = errors.Join(err, fmt.Errorf("cannot copy %s: %w", c.warning.Path, c.err))
		}
	}
	return err
}

func (c *keptCopy) close() {
	if c.err = errors.Join(c.err, c.file.Sync(), c.file.Close()); c.err != nil || c.wholePath == "" {
		return
	}
	if c.err = os.Rename(c.warning.KeptAt, c.wholePath); c.err == nil {
		c.warning.KeptAt = c.wholePath
	}
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

// writeTo writes pages at their places: all if there is room for them, otherwise those that have changed.
func (l Loser) writeTo(file io.WriterAt, room int64) (written int64, err error) {
	if l.Before == nil {
		return 0, nil
	}
	size := l.Before.PageSize()
	before, after := make([]byte, size), make([]byte, size)
	for number := uint32(1); number <= l.Before.PageCount() && written < room; number++ {
		if err := l.Before.ReadPage(number, before); err != nil {
			return written, err
		}
		if l.Size > room && l.After != nil && l.After.PageSize() == size && number <= l.After.PageCount() &&
			l.After.ReadPage(number, after) == nil && bytes.Equal(before, after) {
			continue
		}
		at := int64(number-1) * int64(size)
		n, err := file.WriteAt(before[:min(int64(size), l.Size-at)], at)
		if written += int64(n); err != nil {
			return written, err
		}
	}
	return written, nil
}
