// Package tunnel copies bytes between a client and a node after their connection has switched protocols (RFC 9110, section 7.8),
// for example to WebSocket, or if it is plain TCP. A tunnel lasts until one of the two ends it, it has been idle for too long, or its owner
// closes it.
//
// Proxies and sidecars use the package. It owns the rules on which protocols may be requested, and both directions of a tunnel,
// which may be half-closed. Of WebSocket it tracks the frames to the client, to insert a Close frame between two of them. It does
// not own the handshake, and does not decide when a tunnel ends. Its invariants:
//
//   - Bytes arrive in order, or not at all.
//   - With the protocol TCP, a side reads an orderly end only after all that the other side has sent before its own.
//   - Each direction has at most one buffer or pipe. Over plain TCP, an idle direction has neither.
//   - After Run has returned nothing more reaches the node.
package tunnel
