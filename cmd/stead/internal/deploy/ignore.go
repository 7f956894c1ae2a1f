package deploy

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/stead-io/stead/internal/pathpattern"
)

// IgnoreName is the file at the top of a release's directory that lists what is left out.
const IgnoreName = ".steadignore"

// usualRules precede those of the file, which can undo them with "!". Every tenant can read a release.
var usualRules = []string{"/" + IgnoreName, ".git", ".env"}

// ReadIgnored returns a function that reports whether a path of a directory is left out, by the rules of .gitignore. The caller leaves out
// all that is below such a path.
func ReadIgnored(dir string) (isIgnored func(path string) bool, err error) {
	text, err := readText(filepath.Join(dir, IgnoreName))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	var ignored pathpattern.Ignored
	for i, line := range slices.Concat(usualRules, strings.Split(text, "\n")) {
		if !ignored.Add(line) {
			return nil, fmt.Errorf("line %d of %s is no pattern", i+1-len(usualRules), filepath.Join(dir, IgnoreName))
		}
	}
	isDirectory := func(path string) bool {
		info, err := os.Lstat(filepath.Join(dir, path))
		return err == nil && info.IsDir()
	}
	return func(path string) bool { return ignored.Has(path, isDirectory) }, nil
}
