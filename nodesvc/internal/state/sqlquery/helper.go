package sqlquery

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/supervision/process"
)

const (
	// self is the sidecar's binary, also after an upgrade has replaced its file.
	self         = "/proc/self/exe"
	startTimeout = 30 * time.Second
	// firstBytes is how much of a database goes along with the statement. For a small one that saves all round trips.
	firstBytes = 32 << 10
)

// helper is the sidecar's end of a helper process.
type helper struct {
	process *process.Process
	pipes   [2]*os.File
	link    link
	buffer  []byte
	isSpent bool // it cannot run another statement
}

func startHelper(ctx context.Context) (*helper, error) {
	if !canHelp.Load() {
		return nil, api.NewProblem(api.CodeUnsupported, "the program that runs the sidecar does not call sidecar.RunHelper")
	}
	stdin, requests, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer stdin.Close()
	responses, stdout, err := os.Pipe()
	if err != nil {
		return nil, errors.Join(err, requests.Close())
	}
	started, err := process.Start(&exec.Cmd{Path: self, Args: []string{helperName}, Env: []string{"GOMAXPROCS=1"}, Stdin: stdin, Stdout: stdout})
	_ = stdout.Close()
	if err != nil {
		return nil, errors.Join(err, requests.Close(), responses.Close())
	}
	h := &helper{process: started, pipes: [2]*os.File{requests, responses}, link: newLink(responses, requests), buffer: make([]byte, frameMax)}
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	err = h.until(ctx, func() error {
		_, _, err := h.link.receive(h.buffer)
		return err
	})
	if err != nil {
		h.stop()
		return nil, fmt.Errorf("cannot start the process for queries: %w", err)
	}
	return h, nil
}

// until calls talk, and interrupts it when ctx ends.
func (h *helper) until(ctx context.Context, talk func() error) error {
	stop := context.AfterFunc(ctx, h.closePipes)
	err := talk()
	if !stop() {
		err = context.Cause(ctx)
	}
	h.isSpent = err != nil
	return err
}

func (h *helper) closePipes() {
	for _, pipe := range h.pipes {
		_ = pipe.Close() // possibly for the second time
	}
}

// stop kills the process, and waits for its end.
func (h *helper) stop() {
	h.closePipes()
	if !h.process.HasEnded() {
		h.process.Kill()
	}
}

func (h *helper) run(ctx context.Context, query Query) (result Result, err error) {
	var problem *api.Problem
	err = h.until(ctx, func() (err error) {
		problem, err = h.exchange(query, &result)
		return err
	})
	switch {
	case err != nil:
		return Result{}, err
	case problem != nil:
		h.isSpent = problem.Code == api.CodeQueryTooLarge // its memory returns to the system
		return Result{}, problem
	default:
		return result, nil
	}
}

// exchange sends a query, and serves the helper until that has ended it: with a problem, or with a whole result.
func (h *helper) exchange(query Query, result *Result) (problem *api.Problem, err error) {
	h.link.send(frameQuery, append(binary.BigEndian.AppendUint64(nil, uint64(query.Size)), query.SQL...))
	err = h.sendBytes(query, 0, firstBytes)
	for err == nil {
		kind, payload, broken := h.link.receive(h.buffer)
		switch {
		case broken != nil:
			err = errEnded()
		case kind == frameRead && len(payload) == 12:
			err = h.sendBytes(query, int64(binary.BigEndian.Uint64(payload)), int64(binary.BigEndian.Uint32(payload[8:])))
		case kind == frameColumns:
			err = json.Unmarshal(payload, &result.Columns)
		case kind == frameRows && len(result.Rows)+len(payload) <= api.QueryResultMax:
			result.Rows = appendRows(result.Rows, payload)
		case kind == frameEnd && len(payload) == 0:
			return nil, nil
		case kind == frameEnd:
			err = json.Unmarshal(payload, &problem)
			return problem, err
		default:
			err = errEnded()
		}
	}
	return nil, err
}

// appendRows doubles the capacity of a small result, and gives a large one all that it can need. Otherwise the garbage would be larger
// than the result.
func appendRows(rows, more []byte) []byte {
	const smallMax = 4 << 20 // bytes
	if size := len(rows) + len(more); size > cap(rows) && size > smallMax {
		runtime.GC() // so that it gets the memory of an earlier result
		rows = append(make([]byte, 0, api.QueryResultMax), rows...)
	} else if size > cap(rows) {
		rows = slices.Grow(rows, len(rows))
	}
	return append(rows, more...)
}

func errEnded() error {
	return api.NewProblem(api.CodeQueryFailed, "the process that ran the statement has crashed or was killed; "+
		"the database may be damaged, the statement may need more than %d MiB, or the machine may be short of memory", api.QueryMemoryMax>>20)
}

// sendBytes sends a part of the database, or as much of it as there is.
func (h *helper) sendBytes(query Query, offset, length int64) error {
	if offset < 0 || offset > query.Size || length > frameMax {
		return errEnded()
	}
	part := h.buffer[:min(length, query.Size-offset)]
	if _, err := io.ReadFull(io.NewSectionReader(query.Database, offset, int64(len(part))), part); err != nil {
		return fmt.Errorf("cannot read the database: %w", err)
	}
	h.link.send(frameBytes, part)
	return nil
}
