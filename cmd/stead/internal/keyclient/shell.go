package keyclient

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/nodecall"
	"github.com/stead-io/stead/internal/slotclient"
)

// silenceMax is how long a node may send nothing. The node waits as long for the client.
const silenceMax = time.Minute

// Shell is a command that gets its input while it runs.
type Shell struct {
	Command        []string
	IsLive         bool
	Stdin          io.Reader // is read only after Started; the last read may outlast the command
	Stdout, Stderr io.Writer
	Started        func() error // is called before any output

	Term    string
	Window  func() *api.WindowSize // returns nil if the command gets no terminal
	Resized chan os.Signal
}

// Shell is Exec for such a command. If a signal has killed it, there is a status besides the error.
func (c Client) Shell(ctx context.Context, key []byte, shell Shell) (status int, err error) {
	err = c.Nodes.Retry(ctx, c.Nodes.View().Slot(key), func(node ring.Node) (err error) {
		status, err = c.attach(ctx, node, key, shell)
		return err
	})
	return status, err
}

func (c Client) attach(ctx context.Context, node ring.Node, key []byte, shell Shell) (status int, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	body, lines := io.Pipe()
	context.AfterFunc(ctx, func() { _ = lines.CloseWithError(context.Cause(ctx)) })
	go shell.beat(ctx, lines)
	silence := time.AfterFunc(silenceMax, func() { cancel(fmt.Errorf("node %s has sent nothing for %v", node.ID, silenceMax)) })
	defer silence.Stop()
	response, err := c.Nodes.Open(ctx, node, slotclient.Request{
		Method: http.MethodPost, Target: slotclient.KeyTarget(nodecall.KeyShellPath, key), Content: body, IsWrite: true, Unsupported: unsupported,
		Header: http.Header{"Connection": {"close"}}, // otherwise a node that refuses the request waits for the end of its body
	})
	switch {
	case slotclient.LacksPath(err):
		return 0, fmt.Errorf("node %s has no --per-key, which -i and -t need", node.ID)
	case errors.Is(err, slotclient.ErrAgain) && api.CodeOf(err) == "" && !slotclient.IsUnsent(err):
		return 0, fmt.Errorf("%w: %v", errUnknown, err)
	case err != nil:
		return 0, err
	}
	defer response.Body.Close()
	for events, hasStarted := json.NewDecoder(response.Body), false; ; silence.Reset(silenceMax) {
		var event api.ExecEvent
		err := events.Decode(&event)
		switch silence.Stop(); {
		case err != nil && shell.IsLive:
			return 0, fmt.Errorf("the connection has ended (%v), and the command is killed; its writes are not undone", cmp.Or(context.Cause(ctx), err))
		case err != nil:
			return 0, fmt.Errorf("the connection has ended (%v); unless the command had ended before, its writes are undone", cmp.Or(context.Cause(ctx), err))
		case event.IsElsewhere() && !hasStarted:
			return 0, fmt.Errorf("%w: %w", slotclient.ErrAgain, event.Problem)
		case event.Started && !hasStarted:
			if err := shell.Started(); err != nil {
				return 0, err
			}
			hasStarted = true
			go shell.sendInput(lines, cancel)
		}
		if status, isLast, err := show(event, shell.Stdout, shell.Stderr); isLast {
			return status, err
		}
	}
}

// beat sends the first line, and then the sizes of the window and signs of life.
func (s Shell) beat(ctx context.Context, lines io.Writer) {
	for line := any(api.Shell{Command: s.Command, Term: s.Term, Size: s.Window(), Live: s.IsLive}); json.NewEncoder(lines).Encode(line) == nil; {
		select {
		case <-ctx.Done():
		case <-s.Resized:
			line = api.ShellInput{Size: s.Window()}
		case <-time.After(api.ShellBeat):
			line = api.ShellInput{}
		}
	}
}

// sendInput calls fail if the input cannot be read, so that the command does not take a part of it for the whole.
func (s Shell) sendInput(lines io.Writer, fail context.CancelCauseFunc) {
	for buffer := make([]byte, 32<<10); ; {
		n, err := s.Stdin.Read(buffer)
		if err != nil && (err != io.EOF || s.Window() != nil) {
			fail(fmt.Errorf("cannot read the input: %w", err))
			return
		}
		if json.NewEncoder(lines).Encode(api.ShellInput{Stdin: buffer[:n], EOF: err != nil}) != nil || err != nil {
			return
		}
	}
}
