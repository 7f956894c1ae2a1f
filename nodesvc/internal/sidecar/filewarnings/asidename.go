package filewarnings

import (
	"crypto/rand"
	"net/url"
	"strings"
	"time"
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

func nameWith(path string, at time.Time, ending string) string {
	name := url.PathEscape(path)
	if len(name) > asideNameMax {
		name = name[:asideNameMax/2] + "~" + name[len(name)-asideNameMax/2:]
	}
	return name + "." + at.UTC().Format(timeLayout) + "." + ending
}
