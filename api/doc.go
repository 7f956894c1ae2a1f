// Package api defines the messages that the parts of a Stead cluster exchange, such as the registration of a server:
//
//	registered, err := control.Register(ctx, api.Registration{ID: "s1", Address: "10.0.0.7:8000", Lease: api.LeaseNone})
//	if api.CodeOf(err) == api.CodeAddressInUse {
//		// another node has the address
//	}
//
// It has identifiers, request and response bodies, header names and error codes. Package client sends and receives them.
//
// The types validate themselves but do nothing else: the package opens no sockets, reads no clock and logs nothing.
//
// In JSON, integers stay below 2^53, durations are strings such as "2s" or "250ms", and digests and hash keys are
// hexadecimal. An error response has the media type [ProblemType] and decodes into a [Problem]; its [Code] says what
// went wrong.
package api
