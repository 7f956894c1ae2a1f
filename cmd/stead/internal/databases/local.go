package databases

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/stead-io/stead/internal/integrity"
	"github.com/stead-io/stead/internal/sqlite/dbformat"
)

// localCopy is a consistent copy of a database that a service may use.
type localCopy struct {
	*dbformat.WholeFile
	file   *os.File
	digest dbformat.Digest
	doubt  string // why it may lack transactions, or empty
}

// copyLocal copies a database to a temporary directory. The error is dbformat.ErrEmpty if it has no content.
func copyLocal(ctx context.Context, tempDir, path string) (_ *localCopy, err error) {
	dir, err := os.MkdirTemp(tempDir, "stead-database-")
	if err != nil {
		return nil, err
	}
	c := &localCopy{}
	defer func() {
		if err != nil {
			err = errors.Join(err, os.RemoveAll(dir))
		}
	}()
	to := filepath.Join(dir, "copy")
	if c.doubt, err = copyDatabase(ctx, path, to); err != nil {
		return nil, err
	}
	if exists(to+"-wal") || exists(to+"-journal") {
		if err := integrity.Recover(to); err != nil {
			return nil, err
		}
	}
	if c.file, err = os.OpenFile(to, os.O_RDWR, 0); err != nil {
		return nil, err
	}
	if err = trimTail(c.file); err == nil {
		c.WholeFile, err = dbformat.NewWholeFile(c.file)
	}
	if err == nil {
		c.digest, err = dbformat.DigestOf(c.WholeFile, nil)
	}
	if errors.Is(err, dbformat.ErrDamaged) {
		err = fmt.Errorf("%w: %w", integrity.ErrDamaged, err)
	}
	if err != nil {
		return nil, errors.Join(err, c.file.Close())
	}
	return c, nil
}

// trimTail cuts off what follows the last page, if the file does not end with a page. SQLite ignores these bytes if the header has
// the number of pages.
func trimTail(file *os.File) error {
	const counterAt, pagesAt, validForAt = 24, 28, 92
	head := make([]byte, dbformat.HeaderSize)
	info, err := file.Stat()
	if err != nil || info.Size() < dbformat.HeaderSize {
		return err
	}
	if _, err := file.ReadAt(head, 0); err != nil {
		return err
	}
	pageSize, err := dbformat.PageSizeOf(head)
	if err != nil {
		return err
	}
	size := int64(binary.BigEndian.Uint32(head[pagesAt:])) * int64(pageSize)
	isValid := size > 0 && binary.BigEndian.Uint32(head[counterAt:]) == binary.BigEndian.Uint32(head[validForAt:])
	if !isValid || info.Size() < size || info.Size()%int64(pageSize) == 0 {
		return nil
	}
	return file.Truncate(size)
}

// check returns what SQLite finds wrong.
func (c *localCopy) check() error { return integrity.Check(c.file.Name()) }

func (c *localCopy) close() error {
	return errors.Join(c.file.Close(), os.RemoveAll(filepath.Dir(c.file.Name())))
}

// setLogMode marks a database as one with a write-ahead log, or as one without.
func setLogMode(file *os.File, log bool) error {
	head := make([]byte, dbformat.HeaderSize)
	if _, err := file.ReadAt(head, 0); err != nil {
		return err
	}
	dbformat.SetLogMode(head, log)
	_, err := file.WriteAt(head, 0)
	return err
}
