package filewarnings

import (
	"crypto/rand"
	"net/url"
	"strings"
	"time"
)

// asideNameMax is how many bytes of a path are in the name of its copy.
const asideNameMax = 180

// AsideName returns a name that says which file was set aside and when. No other file has it, and it is short enough for every path.
func AsideName(path string, at time.Time) string {
	name := url.PathEscape(path)
	if len(name) > asideNameMax {
		name = name[:asideNameMax/2] + "~" + name[len(name)-asideNameMax/2:]
	}
	return name + "." + at.UTC().Format("20060102T150405") + "." + strings.ToLower(rand.Text()[:8])
}
