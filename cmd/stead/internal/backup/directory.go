package backup

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/durable"
	"github.com/stead-io/stead/internal/slotclient"
)

// Files in the directory of a backup, in addition to one for each slot.
const (
	manifestName = "manifest.json"
	snapshotName = "snapshot" // as stead snapshot save writes it
)

// layout is the version of the directory's layout.
const layout = 1

// Manifest describes a backup.
type Manifest struct {
	Layout   int           `json:"layout"`
	Cluster  api.ClusterID `json:"cluster"`
	Service  string        `json:"service"`
	Geometry Geometry      `json:"geometry"`
	Begun    time.Time     `json:"begun"`
	Finished time.Time     `json:"finished,omitzero"` // zero: it is not complete
	// Snapshot is the SHA-256 of the control plane's state in the directory. Backups of earlier versions have none.
	Snapshot string `json:"snapshot_sha256,omitempty"`
	Slots    []Slot `json:"slots"` // all, once the backup is complete
}

// Geometry has the settings that decide which slot a key has.
type Geometry struct {
	SlotBits int    `json:"slot_bits"`
	Hash     string `json:"hash"`
	// HashKey is the SHA-256 of the cluster's hash key, which is a secret.
	HashKey string `json:"hash_key_sha256"`
}

// Slot is one slot's state in a backup.
type Slot struct {
	Slot   api.Slot  `json:"slot"`
	Epoch  api.Epoch `json:"epoch"` // when it was copied
	Seq    uint64    `json:"seq"`   // of the last record in it
	Bytes  int64     `json:"bytes"`
	SHA256 string    `json:"sha256"`
}

// geometryOf returns the geometry of a cluster.
func geometryOf(settings api.Settings) Geometry {
	digest := sha256.Sum256([]byte(settings.HashKey))
	return Geometry{SlotBits: settings.SlotBits, Hash: settings.Hash, HashKey: hex.EncodeToString(digest[:])}
}

// fits reports whether a cluster has the backup's service, and the same slots for its keys. An added service keeps its name when it
// takes the settings of a backup.
func (m Manifest) fits(settings api.Settings) bool {
	return (m.Service == settings.Service || settings.Added) && m.Geometry == geometryOf(settings)
}

// numbers returns the numbers of all slots.
func (m Manifest) numbers() (slots []api.Slot) {
	for _, slot := range m.Slots {
		slots = append(slots, slot.Slot)
	}
	return slots
}

// Read returns the manifest of a complete backup.
func Read(path string) (Manifest, error) {
	manifest, ok, err := directory(path).manifest()
	switch {
	case err != nil:
		return Manifest{}, err
	case !ok:
		return Manifest{}, fmt.Errorf("%s has no backup: %s is missing", path, manifestName)
	case manifest.Finished.IsZero():
		return Manifest{}, fmt.Errorf("the backup in %s is not complete: stead backup was interrupted, or is still running", path)
	}
	return manifest, nil
}

// checkSlots returns an error unless the manifest has every slot, in ascending order.
func (m Manifest) checkSlots() error {
	if bits := m.Geometry.SlotBits; bits < api.SlotBitsMin || bits > api.SlotBitsMax || len(m.Slots) != 1<<bits {
		return fmt.Errorf("%s is damaged: it lists %d of 2^%d slots", manifestName, len(m.Slots), bits)
	}
	for i, slot := range m.Slots {
		if int(slot.Slot) != i {
			return fmt.Errorf("%s is damaged: it lacks slot %d", manifestName, i)
		}
	}
	return nil
}

// directory is the path of a backup.
type directory string

func (f directory) file(name string) string { return filepath.Join(string(f), name) }

func (f directory) state(slot api.Slot) string { return f.file(fmt.Sprintf("%05d.state", slot)) }

// checkEmpty returns ErrForeign if the directory has a file.
func (f directory) checkEmpty() error {
	held, err := os.ReadDir(string(f))
	if err == nil && len(held) > 0 {
		err = fmt.Errorf("%w: it has %s", ErrForeign, held[0].Name())
	}
	return err
}

// manifest reads the manifest; ok is false if there is none.
func (f directory) manifest() (manifest Manifest, ok bool, err error) {
	ok, err = f.read(manifestName, &manifest)
	if err == nil && ok && manifest.Layout != layout {
		err = fmt.Errorf("cannot use %s: it has layout %d, and this version of Stead supports %d", f, manifest.Layout, layout)
	}
	return manifest, ok, err
}

func (f directory) read(name string, into any) (ok bool, err error) {
	raw, err := os.ReadFile(f.file(name))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err == nil {
		err = json.Unmarshal(raw, into)
	}
	if err != nil {
		return false, fmt.Errorf("cannot read %s: %w", f.file(name), err)
	}
	return true, nil
}

// write replaces a file with a JSON document. The names of the states reach the disk first, because a manifest lists them.
func (f directory) write(name string, value any) error {
	if err := durable.SyncNames(string(f)); err != nil {
		return err
	}
	raw, err := json.MarshalIndent(value, "", "\t")
	if err != nil {
		return err
	}
	return durable.WriteFile(f.file(name), append(raw, '\n'))
}

// writeState writes a slot's state to its file. The file gets its final name when it is complete and on disk.
func (f directory) writeState(slot api.Slot, state io.Reader) (bytes int64, digest string, err error) {
	part := f.state(slot) + ".part"
	file, err := os.OpenFile(part, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return 0, "", err
	}
	hash := sha256.New()
	if bytes, err = io.Copy(io.MultiWriter(file, hash), state); err != nil {
		err = slotclient.CopyError("the state", err)
	} else {
		err = file.Sync()
	}
	if err = errors.Join(err, file.Close()); err != nil {
		return 0, "", errors.Join(err, os.Remove(part))
	}
	return bytes, hex.EncodeToString(hash.Sum(nil)), os.Rename(part, f.state(slot))
}

// verify returns an error if a slot's file does not match the manifest.
func (f directory) verify(slot Slot) error {
	file, err := os.Open(f.state(slot.Slot))
	if err != nil {
		return err
	}
	defer file.Close()
	hash := sha256.New()
	size, err := io.Copy(hash, file)
	if err != nil {
		return err
	}
	if size != slot.Bytes {
		return fmt.Errorf("%s has changed: it has %d bytes, in the manifest it has %d", file.Name(), size, slot.Bytes)
	}
	if got := hex.EncodeToString(hash.Sum(nil)); got != slot.SHA256 {
		return fmt.Errorf("%s has changed: its SHA-256 is %s, in the manifest it is %s", file.Name(), got, slot.SHA256)
	}
	return nil
}
