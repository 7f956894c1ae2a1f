package deploy

import (
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// textMax is how many bytes a file of patterns or variables can have.
const textMax = 1 << 20

// readText reads a file as editors save it, also on Windows.
func readText(path string) (string, error) {
	file, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer file.Close()
	raw, err := io.ReadAll(transform.NewReader(io.LimitReader(file, textMax+1), unicode.BOMOverride(transform.Nop)))
	if size, _ := file.Seek(0, io.SeekCurrent); err == nil && max(int(size), len(raw)) > textMax {
		err = fmt.Errorf("%s has more than 1 MiB", path)
	} else if err == nil && (!utf8.Valid(raw) || slices.Contains(raw, 0)) {
		err = fmt.Errorf("%s is not text in UTF-8", path)
	}
	return strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(raw)), err
}
