package routetable

import (
	"slices"
	"strings"

	"github.com/stead-io/stead/api"
)

// readingBytesMax bounds the work that one request can cause. A path with an encoded slash and ".." has a few readings, and one with
// every oddity has hundreds.
//
// Limit (proxies): the bytes of all readings of one path, if the choice of a service depends on them.
const readingBytesMax = 256 << 10

// steps are what servers do to a path before they use it. A reading is the result of any of the steps, in this order. Most steps occur
// twice, because servers take them before or after they decode the path, and a framework may repeat what its server has done.
var steps = []func(path string) string{
	turnBackslashes, cutParameters, decodeDots, mergeSlashes, resolveDots,
	decodeSeparators,
	turnBackslashes, cutParameters, decodeDots, mergeSlashes, resolveDots,
}

// checkReadings refuses a path unless all its readings choose the given service.
func (c *candidates) checkReadings(path string, service int) *api.Problem {
	readings, size := []string{path}, len(path)
	for _, step := range steps {
		for _, before := range readings {
			reading := step(before)
			if slices.Contains(readings, reading) {
				continue
			}
			size += len(reading)
			if size > readingBytesMax {
				return api.NewProblem(api.CodeAmbiguousPath, "servers read this path in too many ways to tell which service it belongs to")
			}
			if other, _ := c.match([]byte(reading)); other.Service != service {
				return api.NewProblem(api.CodeAmbiguousPath, "some servers read this path as %q, which leads to another service", api.Truncate(reading)).
					WithNext("send the path in the form that you mean")
			}
			readings = append(readings, reading)
		}
	}
	return nil
}

var (
	decodeDots       = strings.NewReplacer("%2e", ".", "%2E", ".").Replace
	decodeSeparators = strings.NewReplacer("%2f", "/", "%2F", "/", "%5c", `\`, "%5C", `\`, "%3b", ";", "%3B", ";").Replace
)

// turnBackslashes reads a path as Windows and the WHATWG's URL parser do.
func turnBackslashes(path string) string { return strings.ReplaceAll(path, `\`, "/") }

// cutParameters ends each segment at its first semicolon, as servlet containers do.
func cutParameters(path string) string {
	if !strings.Contains(path, ";") {
		return path
	}
	segments := strings.Split(path, "/")
	for i, segment := range segments {
		segments[i], _, _ = strings.Cut(segment, ";")
	}
	return strings.Join(segments, "/")
}

func mergeSlashes(path string) string {
	for strings.Contains(path, "//") {
		path = strings.ReplaceAll(path, "//", "/")
	}
	return path
}

// resolveDots removes the segments "." and ".." (RFC 3986, section 5.2.4). It leaves no final slash for them, since routes ignore that.
func resolveDots(path string) string {
	if !strings.Contains(path, "/.") {
		return path
	}
	var kept []string
	for segment := range strings.SplitSeq(path[1:], "/") {
		switch segment {
		case ".":
		case "..":
			kept = kept[:max(0, len(kept)-1)]
		default:
			kept = append(kept, segment)
		}
	}
	return "/" + strings.Join(kept, "/")
}
