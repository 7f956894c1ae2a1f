// Package muxserver serves stead-mux/1 on a node: it takes over connections of proxies, and passes the requests on their streams to an
// http.Handler.
//
// It owns upgraded connections, the handlers that run on their streams, and the shutdown of both. Package internal/http/muxframes owns the
// encoding. The handler decides what a proxy may do: it sees the client certificate of the connection. The invariants:
//
//   - A connection has at most StreamsMax running handlers, even if the proxy resets their streams.
//   - A handler that panics ends only its own stream.
//   - The handler has seen nothing of a request that is refused.
package muxserver
