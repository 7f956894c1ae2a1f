package endpoint

import (
	"log/slog"
	"net/http"
	"time"
)

// Limits of a node's HTTP server. Bodies have no deadline: only the service can distinguish a slow body from a stream.
const (
	headerTimeout = 10 * time.Second
	idleTimeout   = 2 * time.Minute // longer than that of the proxies, so that they close connections first
	headerSizeMax = 1 << 20         // bytes; more than any proxy sends
)

// NewServer returns an HTTP server with the limits of a node.
func NewServer(logger *slog.Logger) *http.Server {
	return &http.Server{
		ReadHeaderTimeout:   headerTimeout,
		IdleTimeout:         idleTimeout,
		MaxHeaderBytes:      headerSizeMax,
		MaxHeaderValueCount: headerSizeMax, // only the bytes are limited, as over stead-mux
		ErrorLog:            slog.NewLogLogger(logger.Handler(), slog.LevelDebug),
	}
}
