package nodeapi

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

// deadlineRecorder remembers the deadline for reading.
type deadlineRecorder struct {
	*httptest.ResponseRecorder
	deadline time.Time
}

func (d *deadlineRecorder) SetReadDeadline(deadline time.Time) error {
	d.deadline = deadline
	return nil
}

// TestStallReader: a body may not stall. Once it is complete there is no deadline, however long the request takes.
func TestStallReader(t *testing.T) {
	recorder := &deadlineRecorder{ResponseRecorder: httptest.NewRecorder()}
	reader := &stallReader{Reader: strings.NewReader("state"), limits: http.NewResponseController(recorder)}
	if _, err := reader.Read(make([]byte, 2)); err != nil || recorder.deadline.IsZero() {
		t.Errorf("a body that may stall: %v", err)
	}
	if _, err := io.Copy(io.Discard, reader); err != nil || !recorder.deadline.IsZero() {
		t.Errorf("deadline %v after the end of the body: %v", recorder.deadline, err)
	}
}
