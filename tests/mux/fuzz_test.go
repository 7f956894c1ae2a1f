package mux_test

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stead-io/stead/tests/wait"
)

// FuzzBothEnds runs concurrent requests as the bytes of a script say. Each must get its own response, complete or
// visibly truncated, and the connection must survive.
func FuzzBothEnds(f *testing.F) {
	n := serve(f, behave)
	transports := openMuxed(f, n)
	connects := transports.mux.Stats.Connects.Load()
	f.Add([]byte{0, 1, 2, 3, 4, 5, 6, 7})
	f.Add(bytes.Repeat([]byte{0x10, 0x71, 0xf0, 0xf6}, 6))
	f.Add([]byte{0xf1, 0xf1, 0xf7, 0x03, 0xf5, 0x02})
	f.Fuzz(func(t *testing.T, script []byte) {
		var clients sync.WaitGroup
		for i, op := range script[:min(len(script), 24)] {
			clients.Go(func() {
				if err := transports.act(t, n, i, op); err != nil {
					t.Errorf("step %d, %#x: %v", i, op, err)
				}
			})
		}
		clients.Wait()
		if _, body, err := fetch(transports.mux, n.target(), get("/whole?n=3")); body != "/wh" || err != nil {
			t.Errorf("afterwards: %q, %v", body, err)
		}
		if now := transports.mux.Stats.Connects.Load(); now != connects {
			t.Errorf("there were %d new connections", now-connects)
		}
	})
}

// behave sends n bytes that repeat the path, in a way that the path selects.
func behave(w http.ResponseWriter, r *http.Request) {
	n, _ := strconv.Atoi(r.URL.Query().Get("n"))
	response := pattern(r.URL.Path, n)
	switch r.URL.Path {
	case "/echo", "/chunked":
		_ = http.NewResponseController(w).EnableFullDuplex() // while all streams are in use, requests are sent over HTTP/1.1
		w.WriteHeader(http.StatusEarlyHints)
		if _, err := io.Copy(w, r.Body); err != nil {
			panic(http.ErrAbortHandler)
		}
		_ = http.NewResponseController(w).Flush()
		w.Header()[http.TrailerPrefix+"X-Step"] = r.Trailer["X-Step"]
	case "/half":
		_, _ = io.WriteString(w, response[:n/2])
		_ = http.NewResponseController(w).Flush()
		panic(http.ErrAbortHandler)
	case "/none":
		panic(http.ErrAbortHandler)
	case "/flushed":
		for len(response) > 0 {
			piece := response[:min(len(response), 3000)]
			response = response[len(piece):]
			_, _ = io.WriteString(w, piece)
			_ = http.NewResponseController(w).Flush()
		}
	default:
		_, _ = io.WriteString(w, response)
	}
}

func pattern(text string, n int) string { return strings.Repeat(text, n/len(text)+1)[:n] }

// act runs one step of the script: the lower three bits select what happens, the others how long it takes.
func (w *transportPair) act(t *testing.T, n *node, step int, op byte) error {
	size := int(op>>3) * int(op>>3) * 300
	path := [8]string{"/whole", "/echo", "/chunked", "/half", "/none", "/flushed", "/early", "/left"}[op&7]
	target := fmt.Sprintf("%s?n=%d&step=%d", path, size, step)
	request, want, trailers := get(target), pattern(path, size), ""
	request.Repeatable = false
	switch path {
	case "/echo":
		request = post(t, target, strings.NewReader(want), int64(size))
	case "/chunked":
		trailers = fmt.Sprintf("X-Step: %d\r\n", step)
		request = post(t, target, trailing{strings.NewReader(want), trailers}, -1)
	case "/early":
		request = post(t, target, strings.NewReader(want), -1)
	case "/left":
		response, err := w.mux.Send(n.target(), request)
		if err == nil {
			response.Close()
		}
		return err
	}
	request.Deadline = time.Now().Add(wait.Limit)
	got, gotTrailers, err := fetchAll(w.mux, n.target(), request)
	switch {
	case (path == "/half" || path == "/none") && err == nil:
		return fmt.Errorf("%d bytes look complete", len(got))
	case path == "/half" || path == "/none":
		if !strings.HasPrefix(want, got) {
			return fmt.Errorf("got another's: %.60q", got)
		}
		return nil
	case err == nil && got != want:
		return fmt.Errorf("got %d bytes of %d: %.60q", len(got), len(want), got)
	case err == nil && gotTrailers != trailers:
		return fmt.Errorf("trailers %q, want %q", gotTrailers, trailers)
	default:
		return err
	}
}
