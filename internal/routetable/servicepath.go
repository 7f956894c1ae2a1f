package routetable

import (
	"strings"

	"github.com/stead-io/stead/api"
)

// CutService splits a path of the API that begins with /services/NAME. Any other path has no name, and is returned whole.
func CutService(whole string) (name, path string) {
	rest, isNamed := strings.CutPrefix(whole, api.ServicesPrefix)
	end := strings.IndexByte(rest, '/')
	if !isNamed || end < 1 {
		return "", whole
	}
	return rest[:end], rest[end:]
}
