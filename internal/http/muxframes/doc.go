// Package muxframes implements the frames of stead-mux/1, the protocol by which a proxy sends many concurrent requests over one
// connection to a node. docs/internals/mux.md specifies it.
//
// It owns the encoding of frames, the queue that writes them, and flow control in both directions of a stream. It does not own
// connections or HTTP: internal/http/mux opens streams, internal/http/muxserver serves them. Its invariants:
//
//   - Every sequence of bytes has at most one meaning.
//   - No stream has more bytes in memory than its window.
//   - A stream that makes no progress does not delay the others.
//   - Nothing sent on one stream reaches another.
package muxframes
