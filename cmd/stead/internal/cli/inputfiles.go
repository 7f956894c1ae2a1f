package cli

import (
	"fmt"
	"io"
	"os"

	"github.com/stead-io/stead/internal/textfile"
)

// pemFileMax limits files of keys and certificates, in bytes. A system's bundle of roots fits.
const pemFileMax = 400 << 10

// ReadKeyMaterial returns the text of a key or certificate, however an editor has saved it.
func ReadKeyMaterial(path string) (string, error) {
	file, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer file.Close()
	text, err := io.ReadAll(io.LimitReader(textfile.NewReader(file), pemFileMax+1))
	if err != nil || len(text) == 0 || len(text) > pemFileMax {
		return "", fmt.Errorf("%s is not a text file of 1 to %d bytes", path, pemFileMax)
	}
	return string(text), nil
}

// OpenOrStdin opens a file, or returns stdin for the path "-".
func OpenOrStdin(path string, stdin io.Reader) (io.ReadCloser, error) {
	if path == "-" {
		return io.NopCloser(stdin), nil
	}
	return os.Open(path)
}

// IsFile reports whether a path leads to a regular file.
func IsFile(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}
