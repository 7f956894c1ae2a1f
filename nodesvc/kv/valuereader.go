package kv

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"time"

	"github.com/stead-io/stead/api"
)

// Only a few large values are read and stored at a time, because storing a value takes several times its size in memory.
const (
	largeSize        = 1 << 20 // bytes: larger values are limited
	largeMax         = 4       // large values at a time
	largeWaitTimeout = 10 * time.Second
	readStepTimeout  = 15 * time.Second // for readStep bytes of a large value
	readStep         = 256 << 10
)

// shortSize is how many bytes are allocated for a body before they have arrived.
const shortSize = 16 << 10

// valueReader reads the bodies of requests, and limits how many large ones are in memory.
type valueReader struct{ large chan struct{} }

func newValueReader() *valueReader { return &valueReader{large: make(chan struct{}, largeMax)} }

// read reads a whole body, of at most valueSizeMax. The caller must call release when it no longer needs the value, also after an
// error.
func (v *valueReader) read(w http.ResponseWriter, r *http.Request) (value []byte, release func(), problem *api.Problem) {
	release = func() {}
	if r.ContentLength > valueSizeMax {
		return nil, release, valueTooLarge("the body")
	}
	if 0 <= r.ContentLength && r.ContentLength <= shortSize {
		value = make([]byte, r.ContentLength)
		if n, err := io.ReadFull(r.Body, value); err != nil {
			return nil, release, endedEarly(n)
		}
		return value, release, nil
	}
	var buffer bytes.Buffer
	complete, problem := readUpTo(&buffer, r.Body, largeSize)
	if complete || problem != nil {
		return buffer.Bytes(), release, problem
	}
	if !v.acquire(r.Context()) {
		return nil, release, api.NewProblem(api.CodeOverloaded, "%d large values are being stored; this one was not stored", largeMax)
	}
	if announced := int(r.ContentLength); announced > buffer.Len() {
		buffer.Grow(announced - buffer.Len() + bytes.MinRead) // allocate once
	}
	problem = readLarge(&buffer, w, r.Body)
	return buffer.Bytes(), func() { <-v.large }, problem
}

// acquire waits until another large value may be read. It returns false if that takes too long.
func (v *valueReader) acquire(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, largeWaitTimeout)
	defer cancel()
	select {
	case v.large <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}

// readLarge reads the rest of a body. Each readStep bytes must arrive within readStepTimeout.
func readLarge(buffer *bytes.Buffer, w http.ResponseWriter, body io.Reader) *api.Problem {
	connection := http.NewResponseController(w)
	defer func() { _ = connection.SetReadDeadline(time.Time{}) }()
	for buffer.Len() <= valueSizeMax {
		_ = connection.SetReadDeadline(time.Now().Add(readStepTimeout))
		complete, problem := readUpTo(buffer, body, readStep)
		if complete && buffer.Len() <= valueSizeMax || problem != nil {
			return problem
		}
	}
	return valueTooLarge("the body")
}

// readUpTo reads size more bytes. If the body ends before that, complete is true.
func readUpTo(buffer *bytes.Buffer, body io.Reader, size int64) (complete bool, problem *api.Problem) {
	_, err := io.CopyN(buffer, body, size)
	refusal, isRefused := errors.AsType[*api.Problem](err)
	switch {
	case err == nil:
		return false, nil
	case isRefused:
		return false, refusal
	case errors.Is(err, io.EOF):
		return true, nil
	default:
		return false, endedEarly(buffer.Len())
	}
}

func endedEarly(size int) *api.Problem {
	return api.NewProblem(api.CodeInvalid, "the body ended early, after %d bytes; nothing was stored", size)
}
