// Package conformance drives client programs, so that one test can send the same requests through a proxy and through the client libraries
// for Go, Node.js and Python. The tests are in tests/e2e.
//
// A client program gets the addresses of a cluster:
//
//	program --members HOST:PORT,… [--proxies URL,…] [--data-dir DIR] [--ca FILE --cert FILE --key FILE]
//
// It prints the line {"ready":true}, and reads a [Request] from each line of its stdin. It sends up to 64 at a time, and prints a [Response]
// for each, in any order. It ends when stdin ends. If a library is not installed, it exits with status 3.
package conformance

// Request is a request that a client program sends.
type Request struct {
	ID      int               `json:"id"`
	Method  string            `json:"method"`
	URL     string            `json:"url"`
	Headers map[string]string `json:"headers,omitempty"`
	Body    []byte            `json:"body,omitempty"`
	Stream  bool              `json:"stream,omitempty"` // the body is sent as a stream whose length is not known
	Timeout float64           `json:"timeout"`          // seconds
}

// Response is the response to the request with the same ID. Redirects are not followed.
type Response struct {
	ID      int               `json:"id"`
	Status  int               `json:"status,omitempty"`
	Headers map[string]string `json:"headers,omitempty"` // names in lower case; the values of repeated ones are joined with ", "
	Body    []byte            `json:"body,omitempty"`
	Error   string            `json:"error,omitempty"` // there was no complete response
}

// Ready is what a client program prints first.
const Ready = `{"ready":true}`
