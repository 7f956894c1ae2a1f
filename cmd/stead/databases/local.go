package databases

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/stead-io/stead/cmd/stead/databases/integrity"
	"github.com/stead-io/stead/nodesvc/sqlite"
	"github.com/stead-io/stead/nodesvc/sqlite/dbfile"
)

// localCopy is a consistent copy of a database that a service may use.
type localCopy struct {
	*sqlite.WholeFile
	file   *os.File
	digest sqlite.Digest
	doubt  string // why it may lack transactions, or empty
}

// copyLocal copies a database to a temporary directory. The error is sqlite.ErrEmpty if it has no content.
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
	if c.WholeFile, err = sqlite.NewWholeFile(c.file); err == nil {
		c.digest, err = sqlite.DigestOf(c.WholeFile, nil)
	}
	if errors.Is(err, dbfile.ErrDamaged) {
		err = fmt.Errorf("%w: %w", integrity.ErrDamaged, err)
	}
	if err != nil {
		return nil, errors.Join(err, c.file.Close())
	}
	return c, nil
}

// check returns what SQLite finds wrong.
func (c *localCopy) check() error { return integrity.Check(c.file.Name()) }

func (c *localCopy) close() error {
	return errors.Join(c.file.Close(), os.RemoveAll(filepath.Dir(c.file.Name())))
}

// setLogMode marks a database as one with a write-ahead log, or as one without.
func setLogMode(file *os.File, log bool) error {
	head := make([]byte, dbfile.HeaderSize)
	if _, err := file.ReadAt(head, 0); err != nil {
		return err
	}
	dbfile.SetLogMode(head, log)
	_, err := file.WriteAt(head, 0)
	return err
}
