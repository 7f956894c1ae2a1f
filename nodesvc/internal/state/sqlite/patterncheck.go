package sqlite

import (
	"log/slog"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/http/wire"
	"github.com/stead-io/stead/internal/sqlite/dbpath"
	"github.com/stead-io/stead/nodesvc"
	"github.com/stead-io/stead/nodesvc/internal/forward"
)

// patternCheck looks, after the first write, whether the key has a database where the pattern leads. If it has not, the service may
// keep its databases elsewhere, and they are not replicated.
type patternCheck struct {
	pattern dbpath.Pattern
	logger  *slog.Logger
	done    atomic.Bool
}

// responded is called after a response to a request with a key.
func (c *patternCheck) responded(method string, status int, route nodesvc.Route) {
	if wire.IsSafeMethod(method) || status/100 != 2 || c.done.Load() || c.done.Swap(true) {
		return
	}
	if path, exists := c.pattern.Find(route.Slot, route.Key); !exists {
		c.logger.Warn("there is no database after the first write: if the service has written one, --sqlite leads to the wrong place, and nothing is replicated",
			"expected", path)
	}
}

// checkName returns an error if the service has written to a database whose name has the key as it is in the URL, with percent signs
// that it should have decoded. That database is not replicated.
func (c *patternCheck) checkName(r *http.Request, route nodesvc.Route) error {
	target := forward.RawTarget(r)
	if wire.IsSafeMethod(r.Method) || !strings.Contains(target, "%") {
		return nil
	}
	for _, part := range strings.FieldsFunc(target, func(r rune) bool { return strings.ContainsRune("/?&=", r) }) {
		if key, err := url.PathUnescape(part); err != nil || key != string(route.Key) || key == part {
			continue
		}
		expected, exists := c.pattern.Find(route.Slot, route.Key)
		if path, isThere := c.pattern.Find(route.Slot, []byte(part)); isThere && !exists {
			return api.NewProblem(api.CodeStateUnusable,
				"the service keeps the database of key %q in %s, which is not replicated: it must decode the percent signs, so that the path is %s",
				route.Key, path, expected)
		}
	}
	return nil
}
