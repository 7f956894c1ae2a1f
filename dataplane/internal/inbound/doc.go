// Package inbound serves clients' connections. It reads one request after another from each connection, and gives it to
// the Handler. A stream of HTTP/2 is served like a connection with one request.
//
// It owns the connections, their limits and timeouts, TLS handshakes and draining; it does not decide how requests are
// answered. Its invariants: requests are parsed only by package wire, one at a time; a body that ended early is an
// error to its reader. An idle connection of package poller holds neither a buffer nor a goroutine.
package inbound
