package filewarnings

import (
	"crypto/rand"
	"net/url"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
)

// asideNameMax is how many bytes of a path are in the name of its copy.
const asideNameMax = 180

// Parts of the name of a copy. Each ending has eight letters, like the random one of other copies, so that earlier versions erase them too.
const (
	timeLayout   = "20060102T150405"
	endingStored = "replicas"
	endingPart   = "partonly"
)

// AsideName returns a name that says which file was set aside and when. No other file has it, and it is short enough for every path.
func AsideName(path string, at time.Time) string {
	return nameWith(path, at, strings.ToLower(rand.Text()[:8]))
}

// StoredName is AsideName for a copy of what the replicas had. Two copies of one file in the same second have the same name.
func StoredName(path string, at time.Time, isWhole bool) string {
	if isWhole {
		return nameWith(path, at, endingStored)
	}
	return nameWith(path, at, endingPart)
}

// WithLife adds the life of the file's key to the name of a copy, unless it is empty. A comma separates it from the path, which has none.
func WithLife(name string, life api.Life) string {
	if life == "" {
		return name
	}
	pathEnd := len(name) - len("."+timeLayout+"."+endingStored)
	return name[:pathEnd] + "," + string(life) + name[pathEnd:]
}

// cutLife splits what precedes the time in the name of a copy.
func cutLife(front string) (path string, life api.Life) {
	path, rest, _ := strings.Cut(front, ",")
	return path, api.Life(rest)
}

func nameWith(path string, at time.Time, ending string) string {
	name := url.PathEscape(path)
	if len(name) > asideNameMax {
		name = name[:asideNameMax/2] + "~" + name[len(name)-asideNameMax/2:]
	}
	return name + "." + at.UTC().Format(timeLayout) + "." + ending
}
