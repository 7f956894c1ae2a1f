package archive

import "regexp"

// The names that Upload and catalogName give.
var (
	bundleNameForm  = regexp.MustCompile(`^` + dirIn + `[0-9a-f]{16}-[0-9a-f]{16}$`)
	catalogNameForm = regexp.MustCompile(`^` + dirCatalog + `[0-9a-f]{12}-[0-9a-f]{8}-[0-9a-f]{8}(` + copySuffix + `)?$`)
)

// IsOwnName reports whether Stead gives objects such a name, below the ID of an archive.
func IsOwnName(name string) bool {
	_, isData := termOf(name)
	return isData || bundleNameForm.MatchString(name) || catalogNameForm.MatchString(name)
}
