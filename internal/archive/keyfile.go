package archive

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/stead-io/stead/api/durable"
	"github.com/stead-io/stead/api/textfile"
)

// keyFileSizeMax is how many bytes of a key file are read.
const keyFileSizeMax = 4 << 10

// CreateKey writes a new key to a file that only its owner can read. If the file exists, the error wraps fs.ErrExist.
func CreateKey(path string) (Key, error) {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return Key{}, fmt.Errorf("cannot create the archive's key: %w", err)
	}
	key := NewKey()
	_, err = file.WriteString(key.Text() + "\n")
	if err = errors.Join(err, file.Sync(), file.Close(), durable.SyncNames(filepath.Dir(path))); err != nil {
		_ = os.Remove(path)
		return Key{}, fmt.Errorf("cannot create the archive's key: %w", err)
	}
	return key, nil
}

// LoadKey reads a file with the text of a key, as any editor may have saved it.
func LoadKey(path string) (Key, error) {
	file, err := os.Open(path)
	if err != nil {
		return Key{}, fmt.Errorf("cannot read the archive's key: %w", err)
	}
	defer file.Close()
	text, err := io.ReadAll(io.LimitReader(textfile.NewReader(file), keyFileSizeMax))
	if err != nil {
		return Key{}, fmt.Errorf("cannot read the archive's key in %s: %w", path, err)
	}
	key, err := ParseKey(string(text))
	if err != nil {
		return Key{}, fmt.Errorf("cannot read the archive's key in %s: %w", path, err)
	}
	return key, nil
}
