package sidecar

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"strings"
	"sync"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/sidecar/perkey"
)

// execRequestMax limits the JSON of an api.Exec, in which each byte of the command may take six.
const execRequestMax = 6*api.ExecCommandMax + 2*api.ExecStdinMax

// execInKey runs a command, and streams its output as lines of api.ExecEvent.
func (s *Sidecar) execInKey(w http.ResponseWriter, r *http.Request, key []byte) (string, error) {
	var request api.Exec
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, execRequestMax))
	if err != nil {
		return "", api.NewProblem(api.CodeTooLarge, "cannot read the request: %v", err)
	}
	if problem := api.DecodeStrict(body, &request); problem != nil {
		return "", problem
	}
	line := strings.Join(request.Command, " ")
	if len(request.Command) == 0 || len(line) > api.ExecCommandMax || len(request.Stdin) > api.ExecStdinMax {
		return "", api.NewProblem(api.CodeInvalid, "a command has 1 to %d bytes, and its input at most %d", api.ExecCommandMax, api.ExecStdinMax)
	}
	events := &execEvents{writer: w}
	status, err := s.programs.Exec(r.Context(), key, perkey.Command{
		Argv: request.Command, Stdin: bytes.NewReader(request.Stdin), Stdout: execStream{events, false}, Stderr: execStream{events, true},
		UsesRelease: func(number int) { _ = events.send(api.ExecEvent{Release: number}) }, // the client notices if the last one is missing
	})
	s.logger.Info("an operator's command for a key", "key", string(key), "command", api.Truncate(request.Command[0]), "status", status, "error", err,
		"actor", api.Truncate(r.Header.Get(api.HeaderActor)))
	last := api.ExecEvent{Status: &status}
	if err != nil {
		if last.Status = nil; !errors.As(err, &last.Problem) {
			last.Problem = api.NewProblem(api.CodeInternal, "%v", err)
		}
		if code := last.Problem.Code; !events.hasBegun && (code == api.CodeNotOwner || code == api.CodeSlotMoving || code == api.CodeDraining) {
			return "", err // the command has not run
		}
	}
	_ = events.send(last) // the client notices if it is missing
	return "", nil
}

// execEvents is the response to a command.
type execEvents struct {
	mu       sync.Mutex
	writer   http.ResponseWriter
	hasBegun bool
}

func (e *execEvents) send(event api.ExecEvent) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if !e.hasBegun {
		e.hasBegun = true
		e.writer.Header().Set("Content-Type", "application/x-ndjson")
	}
	if err := json.NewEncoder(e.writer).Encode(event); err != nil {
		return err
	}
	return http.NewResponseController(e.writer).Flush()
}

// execStream is stdout or stderr of a command.
type execStream struct {
	events   *execEvents
	isStderr bool
}

func (s execStream) Write(data []byte) (int, error) {
	if s.isStderr {
		return len(data), s.events.send(api.ExecEvent{Stderr: data})
	}
	return len(data), s.events.send(api.ExecEvent{Stdout: data})
}
