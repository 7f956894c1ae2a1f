package gate

import (
	"bytes"
	"io"
	"testing"
)

// TestUploadIsPaced: the service gets no more than a step before the replicas have caught up, and the last byte counts as its arrival.
func TestUploadIsPaced(t *testing.T) {
	const size = 2*uploadStep + 1
	source, calls := bytes.NewReader(make([]byte, size)), 0
	u := &upload{ReadCloser: io.NopCloser(source), left: size}
	u.catchUp = func() {
		if calls++; size-source.Len() != calls*uploadStep || u.hasArrived.Load() {
			t.Errorf("call %d came with %d bytes left", calls, source.Len())
		}
	}
	if _, err := io.CopyN(io.Discard, u, size); err != nil || calls != 2 || !u.hasArrived.Load() {
		t.Error(err, calls, u.hasArrived.Load())
	}
}
