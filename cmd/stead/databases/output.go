package databases

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/stead-io/stead/api/durable"
)

// Output gives the files of an export from another source than a cluster their names, as Export does: each is whole or absent, and none
// replaces that of another key. Its methods are safe for concurrent use.
type Output struct {
	Dir     string // exists
	Replace bool   // what is there, and differs

	places places
}

// NewWork returns a new directory for files that are not complete yet. The caller removes it.
func (o *Output) NewWork() (string, error) { return os.MkdirTemp(o.Dir, workPrefix) }

// Put moves a file or directory from a directory of NewWork to a path below Dir. It reports whether an equal one was there.
func (o *Output) Put(part, name string, key []byte, isDatabase bool) (isEqual bool, err error) {
	path := filepath.Join(o.Dir, name)
	if exists(path) && !hasContent(path+"-wal") && !hasContent(path+"-journal") && hasSameContent(part, path) {
		return true, o.places.keep(path, key)
	}
	if err := errors.Join(syncAll(part), durable.MakeDirectories(filepath.Dir(path), 0o755)); err != nil {
		return false, err
	}
	if isDatabase {
		err = o.places.put(part, path, key, o.Replace)
	} else {
		err = o.places.putDirectory(part, path, part+".old", key, o.Replace)
	}
	if errors.Is(err, errExists) || errors.Is(err, errOtherFiles) {
		err = fmt.Errorf("%s exists, and has other content; to replace it, add --replace", path)
	}
	return false, err
}

func hasSameContent(a, b string) bool {
	first, errA := contentDigest(a)
	second, errB := contentDigest(b)
	return errA == nil && errB == nil && bytes.Equal(first, second)
}

// contentDigest covers the names, types and bytes of a file or directory, but neither times nor permissions.
func contentDigest(root string) ([]byte, error) {
	digest := sha256.New()
	err := filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		target, _ := os.Readlink(path) // empty unless it is a link
		fmt.Fprintf(digest, "%q %v %q\n", path[len(root):], entry.Type(), target)
		if !entry.Type().IsRegular() {
			return nil
		}
		file, err := os.Open(path)
		if err != nil {
			return err
		}
		defer file.Close()
		size, err := io.Copy(digest, file)
		fmt.Fprintln(digest, size)
		return err
	})
	return digest.Sum(nil), err
}
