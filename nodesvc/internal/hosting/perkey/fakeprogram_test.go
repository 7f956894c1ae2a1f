//go:build linux

package perkey

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/chans"
	"github.com/stead-io/stead/nodesvc/internal/state/gate"
	"github.com/stead-io/stead/nodesvc/internal/supervision/process"
)

// fakeProgram stands for a key's process. It implements process.Members. The first segment of a request's path says what it does.
type fakeProgram struct {
	id, dir, socket string
	output          io.Writer // is closed after the start

	mu       sync.Mutex // is held while it writes, so that it writes nothing after its end
	listener net.Listener
	end      func(error)
	gone     chan struct{}
}

// startProcess implements Config.startProcess.
func (r *rig) startProcess(child *exec.Cmd, isolation process.Isolation) (*process.Process, error) {
	defer child.Stdout.(io.Closer).Close() // its reader would stop the clock
	p := &fakeProgram{id: fmt.Sprint(r.starts.Add(1)), dir: isolation.Data, socket: child.Args[1], output: child.Stdout, gone: make(chan struct{})}
	var running *process.Process
	running, p.end = process.Of(os.Getpid(), p)
	r.fakes.Store("unix:"+p.socket, p)
	p.write("started", p.id)
	if r.onStart != nil {
		r.onStart(p)
	} else {
		p.listen()
	}
	return running, nil
}

// listen makes the program ready. Probes connect to its backlog, and requests take the way of forward.
func (p *fakeProgram) listen() {
	p.whileAlive(func() (err error) {
		p.listener, err = net.Listen("unix", p.socket)
		return err
	})
}

func (p *fakeProgram) whileAlive(do func() error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if chans.IsClosed(p.gone) {
		return
	}
	if err := do(); err != nil {
		panic(err)
	}
}

func (p *fakeProgram) write(name, content string) {
	p.whileAlive(func() error { return os.WriteFile(filepath.Join(p.dir, name), []byte(content), 0o644) })
}

// exit ends the program with a wait status.
func (p *fakeProgram) exit(status syscall.WaitStatus) {
	p.whileAlive(func() error {
		var failure error
		if status != 0 {
			failure = process.ExitError(status)
		}
		p.end(failure)
		close(p.gone)
		if p.listener != nil {
			_ = p.listener.Close() // its directory may be gone
		}
		return nil
	})
}

const statusOfCrash = 2 << 8

func (*fakeProgram) List() []int { return nil }
func (p *fakeProgram) Kill()     { p.exit(syscall.WaitStatus(syscall.SIGKILL)) }

// Signal has the program save and end at SIGTERM, unless it has the file stubborn.
func (p *fakeProgram) Signal(signal syscall.Signal) {
	_, err := os.Stat(filepath.Join(p.dir, "stubborn"))
	if signal == syscall.SIGTERM && err != nil {
		p.write("saved", "at SIGTERM")
		p.exit(0)
	} else if signal == syscall.SIGKILL {
		p.Kill()
	}
}

func (p *fakeProgram) Await(done <-chan struct{}) (haveEnded bool) {
	select {
	case <-p.gone:
	case <-done:
	}
	return chans.IsClosed(p.gone)
}

// forward is the sidecar's forwarder.
func (r *rig) forward(w http.ResponseWriter, request *http.Request) {
	delayed := w.(*gate.Response)
	p, _ := r.fakes.Load(delayed.Target().Address)
	if err := p.(*fakeProgram).serve(w, request); err != nil {
		problem, isProblem := errors.AsType[*api.Problem](err)
		if !isProblem {
			problem = api.NewProblem(api.CodeOwnerFailed, "%v", err)
		}
		delayed.Break(problem)
		problem.WriteTo(w)
	}
}

// saveDelay is how long after its response the verb later writes.
const saveDelay = 300 * time.Millisecond

// serve responds with a file's content or the program's id. It returns an error if it does not respond.
func (p *fakeProgram) serve(w http.ResponseWriter, r *http.Request) error {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return err
	}
	verb, name, _ := strings.Cut(r.URL.Path[1:], "/")
	path, result := filepath.Join(p.dir, name), []byte(p.id)
	switch verb {
	case "read":
		result, err = os.ReadFile(path)
	case "write":
		p.write(name, string(body))
	case "later":
		time.AfterFunc(saveDelay, func() { p.write(name, string(body)) })
	case "remove":
		err = os.Remove(path)
	case "touch":
		info, _ := os.Stat(path)
		err = os.Chtimes(path, time.Time{}, info.ModTime().Add(time.Second))
	case "crash":
		time.Sleep(time.Millisecond) // a run of no time counts as a failed start
		p.write(name, "half")
		p.exit(statusOfCrash)
		return io.ErrUnexpectedEOF
	case "hang":
		p.Await(r.Context().Done())
		return io.ErrUnexpectedEOF
	case "stream": // of the type text/NAME
		w.Header().Set("Content-Type", "text/"+name)
		_ = http.NewResponseController(w).Flush()
		p.Await(r.Context().Done())
		return nil
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusConflict)
	}
	_, _ = w.Write(result)
	return nil
}
