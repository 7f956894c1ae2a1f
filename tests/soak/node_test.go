//go:build e2e && linux

package soak

import (
	"bytes"
	"io"
	"log"
	"log/slog"
	"net"
	"net/http"
	"strconv"
	"time"

	"github.com/stead-io/stead/nodesvc"
)

const (
	nodeArgument = "soak-node"
	keyHeader    = "X-Token" // each request has a token of its own, which is also its key
)

// bodyOf returns the body of a request or response: its token, again and again.
func bodyOf(token string, size int) []byte {
	return bytes.Repeat([]byte(token), size/len(token)+1)[:size]
}

// runNode responds with the request's token, in a header and as the body. The query has the body's size and a delay.
func runNode(protocol, address string) {
	listener, err := net.Listen("tcp", address)
	if err != nil {
		log.Fatal(err)
	}
	handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		token := r.Header.Get(keyHeader)
		upload, err := io.ReadAll(r.Body)
		if token == "" || err != nil {
			panic(http.ErrAbortHandler)
		}
		if !bytes.Equal(upload, bodyOf(token, len(upload))) {
			token = "the upload of another client"
		}
		size, _ := strconv.Atoi(r.URL.Query().Get("size")) // the test has written both
		delay, _ := time.ParseDuration(r.URL.Query().Get("delay"))
		time.Sleep(delay)
		w.Header().Set(keyHeader, token)
		w.Header().Set("Content-Length", strconv.Itoa(size))
		_, _ = w.Write(bodyOf(token, size))
	})
	if protocol == "mux" {
		log.Fatal(nodesvc.NewServer(handler, slog.New(slog.DiscardHandler)).Serve(listener))
	}
	log.Fatal(http.Serve(listener, handler))
}
