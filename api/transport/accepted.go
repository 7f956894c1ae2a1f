package transport

import (
	"context"
	"net/http/httptrace"
)

// OnAccepted returns a context with which Dial calls accepted as soon as it has a TCP connection, before any handshake. The kernel accepts
// a connection also for a process that is overloaded. accepted may be called more than once, and from other goroutines.
func OnAccepted(ctx context.Context, accepted func()) context.Context {
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{ConnectDone: func(network, _ string, err error) {
		if err == nil && network == "tcp" {
			accepted()
		}
	}})
}
