package archive

import (
	"fmt"
	"io"
	"os"
)

// keyFileSizeMax is how many bytes of a key file are read.
const keyFileSizeMax = 4 << 10

// LoadKey reads a file with the text of a key.
func LoadKey(path string) (Key, error) {
	file, err := os.Open(path)
	if err != nil {
		return Key{}, fmt.Errorf("cannot read the archive's key: %w", err)
	}
	defer file.Close()
	text, err := io.ReadAll(io.LimitReader(file, keyFileSizeMax))
	if err != nil {
		return Key{}, fmt.Errorf("cannot read the archive's key: %w", err)
	}
	key, err := ParseKey(string(text))
	if err != nil {
		return Key{}, fmt.Errorf("cannot read the archive's key in %s: %w", path, err)
	}
	return key, nil
}
