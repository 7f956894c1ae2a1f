// Package hooks moves the slots of a service that keeps its state itself, and exports, imports and deletes slots over HTTP. It owns
// those requests, and the file with the position of each restored slot. It replicates nothing.
//
// Invariant: the service is never told to replace or delete state that Stead has not seen. A slot is seen once this node has served it,
// or has found it empty before an import (olddata.go, seenfile.go).
package hooks

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/nodesvc"
)

// slotsPath is the path at which a service exports, imports and deletes slots. The slot's number follows it.
const slotsPath = "/.stead/slots/"

// Files in the data directory.
const (
	appliedName   = "hooks.json"
	seenName      = "hooks.seen"
	importPattern = "import-*"
)

const (
	// hookTimeout is how long an import or a deletion may take, and how much longer than Config.PauseMax an export.
	// Limit (requests): the time in which a service with --hooks must import or delete a slot.
	hookTimeout = 30 * time.Second
	// errorBodyMax is how many bytes of an error response are in the sidecar's error.
	errorBodyMax = 200
	// drainMax is how many bytes of a body are read so that its connection can be used again.
	drainMax = 4 << 10
)

var (
	errNoRecords = errors.New("a service with hooks has no records")
	errNoLength  = errors.New("the export has neither Content-Length nor chunks: if it were cut off, nothing would show it")
)

// Service is the nodesvc.Service of a cluster of state hooks. It has the service export, import and delete slots over HTTP. There are
// no records: the service changes its state when it handles requests. Service only stores the position in the log that a slot has
// after an operator has restored it.
type Service struct {
	base         string // URL of slotsPath
	client       *http.Client
	prober       *prober
	assumesEmpty bool
	seen         *seenFile
	pauseMax     time.Duration
	healthy      <-chan struct{} // closed when the service was healthy for the first time: before that it may not listen
	closing      <-chan struct{}
	dir          string // for temporary files of imports; empty: the system's directory

	mu      sync.Mutex
	applied *appliedFile
}

// Config configures a Service.
type Config struct {
	Host        string                                  // of the service
	Transport   http.RoundTripper                       // reaches the service
	Dial        func(context.Context) (net.Conn, error) // connects to it
	AssumeEmpty bool                                    // what the service exports for a slot that is not seen is no state
	DataDir     string                                  // empty: nothing is stored
	PauseMax    time.Duration                           // how long exporting a slot may take
	Healthy     <-chan struct{}                         // closed when the service was healthy for the first time
	Closing     <-chan struct{}                         // closed when the sidecar begins to stop
}

// Open returns the Service. It deletes temporary files that were left by a crash.
func Open(config Config) (*Service, error) {
	dir, appliedPath, seenPath := config.DataDir, "", ""
	if dir != "" {
		appliedPath, seenPath = filepath.Join(dir, appliedName), filepath.Join(dir, seenName)
		imports, _ := filepath.Glob(filepath.Join(dir, importPattern)) // the pattern is valid
		for _, path := range imports {
			if err := os.Remove(path); err != nil {
				return nil, fmt.Errorf("cannot delete a temporary file: %w", err)
			}
		}
	}
	applied, err := openApplied(appliedPath)
	if err != nil {
		return nil, err
	}
	seen, err := openSeen(seenPath)
	if err != nil {
		return nil, err
	}
	return &Service{
		prober: newProber(config.Dial), assumesEmpty: config.AssumeEmpty, seen: seen,
		base: "http://" + config.Host + slotsPath, client: &http.Client{Transport: config.Transport},
		pauseMax: config.PauseMax, healthy: config.Healthy, closing: config.Closing, dir: dir, applied: applied,
	}, nil
}

// Apply fails: there are no records.
func (h *Service) Apply(slot api.Slot, _ []byte) (any, error) {
	return nil, fmt.Errorf("cannot apply to slot %d: %w: %w", slot, errNoRecords, nodesvc.ErrBroken)
}

// ApplyAt fails too.
func (h *Service) ApplyAt(slot api.Slot, _ ownership.Seq, record []byte) (any, error) {
	return h.Apply(slot, record)
}

// Snapshot has the service export the slot. It writes nothing for a slot without state.
func (h *Service) Snapshot(slot api.Slot, w io.Writer) error {
	_, err := h.export(slot, w, h.pauseMax+hookTimeout)
	return err
}

func (h *Service) export(slot api.Slot, w io.Writer, timeout time.Duration) (size int64, err error) {
	call := hookCall{client: h.client, method: http.MethodGet, slot: slot, timeout: timeout}
	call.read = func(response *http.Response) (err error) {
		if response.StatusCode == http.StatusNoContent || response.StatusCode == http.StatusNotFound {
			return nil
		}
		if response.ContentLength < 0 && len(response.TransferEncoding) == 0 {
			return errNoLength
		}
		size, err = io.Copy(w, response.Body)
		return err
	}
	err = h.callService(context.Background(), call)
	return size, err
}

// Restore has the service import a state that Snapshot has written.
func (h *Service) Restore(slot api.Slot, r io.Reader) error { return h.RestoreAt(slot, 0, r) }

// RestoreAt first writes the state to a temporary file, to send it with its length. Not every server accepts a body without one.
func (h *Service) RestoreAt(slot api.Slot, seq ownership.Seq, r io.Reader) error {
	if err := h.claim(slot); err != nil {
		return fmt.Errorf("cannot import slot %d: %w", slot, err)
	}
	file, err := os.CreateTemp(h.dir, importPattern)
	if err != nil {
		return fmt.Errorf("cannot import slot %d: %w", slot, err)
	}
	defer func() { _ = errors.Join(file.Close(), os.Remove(file.Name())) }()
	length, err := io.Copy(file, r)
	if err == nil {
		_, err = file.Seek(0, io.SeekStart)
	}
	if err == nil {
		err = h.importSlot(slot, file, length)
	}
	if err == nil {
		return h.setApplied(slot, seq)
	}
	return errors.Join(fmt.Errorf("cannot import slot %d: %w", slot, err), h.Drop(slot))
}

func (h *Service) importSlot(slot api.Slot, state io.Reader, length int64) error {
	if length == 0 {
		return h.delete(slot)
	}
	return h.callService(context.Background(), hookCall{client: h.client, method: http.MethodPut, slot: slot, body: state, length: length, timeout: hookTimeout})
}

// Drop has the service delete the slot, unless Stead has never seen it.
func (h *Service) Drop(slot api.Slot) error {
	if !h.mayReplace(slot) {
		return h.setApplied(slot, 0)
	}
	if err := h.delete(slot); err != nil {
		return fmt.Errorf("cannot delete slot %d: %w", slot, err)
	}
	return h.setApplied(slot, 0)
}

func (h *Service) delete(slot api.Slot) error {
	return h.callService(context.Background(), hookCall{client: h.client, method: http.MethodDelete, slot: slot, timeout: hookTimeout})
}

// Applied implements nodesvc.Durable.
func (h *Service) Applied(slot api.Slot) (ownership.Seq, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.applied.get(slot), nil
}

func (h *Service) setApplied(slot api.Slot, seq ownership.Seq) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.applied.set(slot, seq)
}

// Sync does nothing: a service responds to an import only after the state is on disk.
func (h *Service) Sync() error { return nil }
