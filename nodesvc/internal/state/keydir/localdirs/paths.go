package localdirs

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/filestat"
)

const (
	// RootName is the last name in Config.Root, if each key has a program.
	RootName = "keys"
	// DataName is then the last name in the path of each key's directory.
	DataName = "data"
	// nameMax is how many bytes of a key are in the name of its directory.
	nameMax = 100
)

// BaseOf returns the directory that has a key's directory and its stamps.
func (s *Set) BaseOf(slot api.Slot, key []byte) string {
	return filepath.Join(s.Config.Root, strconv.Itoa(int(slot)), directoryName(key))
}

// DataOf returns the path of a key's directory.
func (s *Set) DataOf(slot api.Slot, key []byte) string {
	if s.IsShared() {
		return s.Config.Locate(key)
	}
	return filepath.Join(s.BaseOf(slot, key), DataName)
}

// directoryName returns a name with only letters, digits and "-._%~", which need no quotes anywhere.
func directoryName(key []byte) string {
	name := strings.NewReplacer("+", "%20", "~", "%7E").Replace(url.QueryEscape(string(key)))
	if rest, isHidden := strings.CutPrefix(name, "."); isHidden {
		name = "%2E" + rest
	}
	if len(name) > nameMax {
		sum := sha256.Sum256(key)
		name = name[:nameMax] + "~" + hex.EncodeToString(sum[:16])
	}
	return name
}

// Slots returns the slots of which the node has directories.
func (s *Set) Slots() (slots []api.Slot, err error) {
	entries, err := os.ReadDir(s.Config.Root)
	for _, entry := range entries {
		if slot, err := strconv.ParseUint(entry.Name(), 10, 32); err == nil {
			slots = append(slots, api.Slot(slot))
		}
	}
	return slots, err
}

// Keys returns the keys of a slot of which the node has directories. If there are none, the slot leaves Slots.
func (s *Set) Keys(slot api.Slot) (keys [][]byte, err error) {
	dir := filepath.Join(s.Config.Root, strconv.Itoa(int(slot)))
	entries, err := os.ReadDir(dir)
	for _, entry := range entries {
		key, _ := url.QueryUnescape(entry.Name())
		if strings.Contains(entry.Name(), "~") {
			key = filestat.KeyIn(filepath.Join(dir, entry.Name(), filestat.StampsName))
		}
		if key != "" && s.BaseOf(slot, []byte(key)) == filepath.Join(dir, entry.Name()) {
			keys = append(keys, []byte(key))
		}
	}
	if len(entries) == 0 {
		_ = os.Remove(dir) // fails if a key has just come
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return keys, err
}

// MakeOwn makes a directory of the sidecar, with those above it.
func MakeOwn(path string) error { return os.MkdirAll(path, 0o700) }

// HasData reports whether a key's directory exists on this node, or may.
func (s *Set) HasData(slot api.Slot, key []byte) bool {
	_, err := safedir.Trusted.Lstat(s.DataOf(slot, key))
	return !errors.Is(err, fs.ErrNotExist)
}

// StoredTarget returns the target of a link with dirstore.RootMark in place of the path of its key's directory.
func (s *Set) StoredTarget(dir, target string) string {
	for _, root := range [...]string{dir, s.Config.Alias} {
		if root != "" && isBelow(target, root) {
			return dirstore.RootMark + target[len(root):]
		}
	}
	return target
}

// IsTarget reports whether a link in a key's directory has the target of an entry, which may be stored as text.
func (s *Set) IsTarget(dir, target string, link dirstore.Entry) bool {
	return target == link.Target || s.StoredTarget(dir, target) == link.Target
}

func isBelow(name, dir string) bool { return strings.HasPrefix(name+"/", dir+"/") }
