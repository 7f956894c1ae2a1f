package kv

import (
	"net/url"
	"strings"

	"github.com/stead-io/stead/api"
)

const entryPrefix = "/kv/"

// rawPath returns the path of a request target as it was sent: dots are not resolved, slashes not merged, and nothing is decoded. It
// returns an empty string if the target has no path.
func rawPath(target string) string {
	path, _, _ := strings.Cut(target, "?")
	if strings.HasPrefix(path, "/") {
		return path
	}
	_, authority, absolute := strings.Cut(path, "://")
	slash := strings.IndexByte(authority, '/')
	if !absolute || slash < 0 {
		return ""
	}
	return authority[slash:]
}

// readName returns the name of an entry from a raw path: the segment after /kv/, decoded once.
func readName(path string) ([]byte, *api.Problem) {
	segment := strings.TrimPrefix(path, entryPrefix)
	if strings.Contains(segment, "/") {
		return nil, api.NewProblem(api.CodeNotFound, "a name is one path segment after /kv/").
			WithNext("write a slash within a name as %%2F")
	}
	name, err := url.PathUnescape(segment)
	if err != nil {
		return nil, badName("it is not percent-encoded")
	}
	if name == "" || len(name) > nameLengthMax {
		return nil, badName("it is not 1 to %d bytes", nameLengthMax)
	}
	return []byte(name), nil
}

func badName(format string, args ...any) *api.Problem {
	return api.NewProblem(api.CodeInvalid, format, args...).InField("name")
}
