package forward

import (
	"bytes"
	"fmt"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/http/wire"
)

// isProbe reports whether a request is for the HealthPath.
func (h *Handler) isProbe(head *wire.Request) bool {
	path := h.limits.Load().HealthPath
	if path == "" {
		return false
	}
	target, _, _ := bytes.Cut(head.Target, []byte{'?'})
	return string(target) == path
}

// respondToProbe says whether the proxy is ready. Probes are neither logged nor counted.
func (x *exchange) respondToProbe() {
	if problem := x.handler.Ready(); problem != nil {
		x.response.writeProblem(problem)
		return
	}
	x.response.writeOwn(200, "text/plain; charset=utf-8", 0, []byte("ok\n"))
}

// ValidateHealthPath returns an error unless a path is empty, or can be that of probes.
func ValidateHealthPath(path string) error {
	if path != "" && (!strings.HasPrefix(path, "/") || strings.ContainsAny(path, "?# \t\r\n")) {
		return fmt.Errorf("%q is not a path for probes: it must begin with / and have no query", api.Truncate(path))
	}
	return nil
}
