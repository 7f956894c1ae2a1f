// Package inbound serves clients' connections. It reads one request after another from each connection, and gives it to
// the Handler. A stream of HTTP/2 is served like a connection with one request. A client chooses HTTP/2 in the TLS handshake, or without
// TLS by beginning with its preface.
//
// It owns the connections, their limits and timeouts, TLS handshakes and draining; it does not decide how requests are
// answered. Its invariants: requests are parsed only by package wire, one at a time; a body that ended early is an
// error to its reader. An idle connection of package poller holds neither a buffer nor a goroutine.
//
// The project requires the proxy to use fasthttp. fasthttp.Server accepts the connections, and runs this package's loop on its workers. Its
// parser is not used, because it accepts requests that two servers can read differently. Running that parser after package wire, or
// fasthttp's whole loop behind a check of all bytes, would cost more CPU time. The limits and the handshakes are here, because fasthttp
// cannot change its limits at run time, limit IPv6 addresses, or report the errors of handshakes.
//
// An idle connection leaves its worker, and waits in package poller. So every reader must be able to continue after a timeout. Requests as
// coroutines on an io_uring loop would need less CPU, but they would bypass fasthttp, and any wait outside of that loop would stall a core.
package inbound
