// Package grpcwire knows what a proxy needs of gRPC's protocol (doc/PROTOCOL-HTTP2.md in gRPC's repository): the statuses of calls,
// and where messages begin and end.
//
// It does no I/O, and never looks into a message. Its invariant: the bytes of a stream pass unchanged and in their order.
package grpcwire

import (
	"fmt"
	"net/http"
	"strconv"

	"golang.org/x/net/http2"
)

// Code is the status code of a call.
type Code int

// The codes that a proxy sends.
const (
	Cancelled         Code = 1
	InvalidArgument   Code = 3
	DeadlineExceeded  Code = 4
	PermissionDenied  Code = 7
	ResourceExhausted Code = 8
	Unimplemented     Code = 12
	Internal          Code = 13
	Unavailable       Code = 14
	Unauthenticated   Code = 16
)

// CodeOfStatus returns the code for an error of the proxy that has an HTTP status.
//
// It agrees with what clients make of that status (doc/http-grpc-status-mapping.md), unless they would report INTERNAL or UNKNOWN for a
// cause that the proxy knows. It never returns NOT_FOUND, from which a client would conclude that the service lacks a record.
func CodeOfStatus(status int) Code {
	switch status {
	case http.StatusBadRequest:
		return InvalidArgument
	case http.StatusUnauthorized:
		return Unauthenticated
	case http.StatusForbidden:
		return PermissionDenied
	case http.StatusNotFound, http.StatusMethodNotAllowed, http.StatusNotImplemented:
		return Unimplemented
	case http.StatusRequestTimeout:
		return DeadlineExceeded
	case http.StatusRequestEntityTooLarge, http.StatusRequestHeaderFieldsTooLarge:
		return ResourceExhausted
	case http.StatusMisdirectedRequest, http.StatusTooManyRequests, http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		return Unavailable
	default:
		return Internal
	}
}

// CodeOfReset returns the code that a client reports if a server resets its stream.
func CodeOfReset(reset http2.ErrCode) Code {
	switch reset {
	case http2.ErrCodeRefusedStream:
		return Unavailable
	case http2.ErrCodeCancel:
		return Cancelled
	case http2.ErrCodeEnhanceYourCalm:
		return ResourceExhausted
	case http2.ErrCodeInadequateSecurity:
		return PermissionDenied
	default:
		return Internal
	}
}

// messageMax is how many bytes of a status's message are sent. Encoded, they fit into the 8 KiB of trailers that clients accept.
const messageMax = 2 << 10

// Status is how a call has ended.
type Status struct {
	Code    Code
	Message string
}

// Append appends the status as header lines of HTTP/1.1.
func (s Status) Append(dst []byte) []byte {
	dst = strconv.AppendInt(append(dst, "Grpc-Status: "...), int64(s.Code), 10)
	dst = append(dst, "\r\nGrpc-Message: "...)
	for _, c := range []byte(s.Message[:min(len(s.Message), messageMax)]) {
		if c < ' ' || c > '~' || c == '%' {
			dst = fmt.Appendf(dst, "%%%02X", c)
		} else {
			dst = append(dst, c)
		}
	}
	return append(dst, "\r\n"...)
}
