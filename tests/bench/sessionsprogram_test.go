//go:build bench && linux

package bench

import (
	"crypto/rand"
	"errors"
	"io"
	"os"
	"path/filepath"
)

// serveVisit replaces a tenant's session file by one with another name. It saves the body as a new page, or appends it to the comments.
func serveVisit(dir string, isPage bool, body io.Reader) error {
	sessions, err := filepath.Glob(filepath.Join(dir, "session-*"))
	for _, session := range sessions {
		err = errors.Join(err, os.Remove(session))
	}
	id := rand.Text()
	err = errors.Join(err, os.WriteFile(filepath.Join(dir, "session-"+id), []byte(id+id), 0o600))
	if err != nil {
		return err
	}
	name := "comments"
	if isPage {
		name = "page-" + id
	}
	file, err := os.OpenFile(filepath.Join(dir, name), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(file, body)
	return errors.Join(err, file.Close())
}
