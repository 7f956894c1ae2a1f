package program

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/http/upstream"
	"github.com/stead-io/stead/nodesvc/internal/hosting/backlog"
	"github.com/stead-io/stead/nodesvc/internal/hosting/releases"
	"github.com/stead-io/stead/nodesvc/internal/supervision/process"
)

// strangersMax is how often a program is started again because something else has taken its port.
const strangersMax = 3

// Spec says what to start.
type Spec struct {
	Key    []byte
	Dir    string // the key's directory
	Run    *releases.Run
	Recipe Recipe
	// IsScratch says that the key exists only for this start, and has had no release before.
	IsScratch bool
	Owner     Owner
	Recorder  Recorder
}

// Owner learns when a program exists. The goroutine that starts or ends the program calls its methods.
type Owner interface {
	// Register is called before the process starts, which may use its token at once.
	Register(*Program)
	// Launched is called when the process runs. It need not be ready.
	Launched(*Program)
	// AwaitStuck waits for a program that has outlived SIGKILL in a system call, as on a hung disk. That call may still change a file.
	AwaitStuck(*Program)
	// Unregister is called after the program's end, or if it cannot be launched, perhaps without Register.
	Unregister(*Program)
}

// Recorder keeps a key's log and usage.
type Recorder interface {
	Output(line string)
	Warn(text string)
	// WarnOnce is Warn, unless an earlier program of the key with this release has warned of the subject.
	WarnOnce(subject, text string)
	// Connection gets the reason why a connection of the program was refused or has failed.
	Connection(reason error)
	// WatchCPU gets the function that measures a program, and nil after the program's end.
	WatchCPU(cpuTime func() time.Duration)
}

// Streams connect an operator to a command.
type Streams struct {
	Stdin, Stdout, Stderr *os.File
	Env                   []string // is added to the variables of the key's program
}

// launcher prepares and starts the processes of a Spec.
type launcher struct {
	Spec
	host       *Host
	isCommand  bool                            // of an operator
	alive      atomic.Pointer[process.Process] // nil: none runs
	staleLocks []string                        // see startDespiteLocks
}

// Start starts a key's program, and returns when it is ready. If ctx ends first, the error is context.Canceled. Unless the program is nil,
// the caller calls its End, also after an error.
func (h *Host) Start(ctx context.Context, spec Spec) (*Program, error) {
	l := &launcher{Spec: spec, host: h}
	endTurn, err := h.awaitStartTurn(ctx, l.isWorking)
	if err != nil {
		return nil, err
	}
	defer endTurn()
	for strangers := 0; ; strangers++ {
		p, err := l.startDespiteLocks(ctx)
		if !errors.Is(err, errStranger) || strangers == strangersMax {
			return p, err
		}
		p.End()
	}
}

func (l *launcher) startOnce(ctx context.Context) (*Program, error) {
	output, err := newOutput(l.Recorder.Output)
	if err != nil {
		return nil, err
	}
	defer output.writer.Close()
	var p *Program
	port, err := l.choosePort()
	if err == nil {
		p, err = l.launch(ctx, port, func(_ *Program, child *exec.Cmd) { child.Stdout, child.Stderr = output.writer, output.writer })
	}
	if err != nil {
		output.close()
		return nil, err
	}
	l.host.starts.Add(1)
	l.Recorder.WatchCPU(p.CPUTime)
	p.output = output
	if err := p.awaitReady(ctx); err != nil {
		return p, p.explainStart(err)
	}
	p.noteReady()
	return p, nil
}

// StartCommand starts an operator's command in a key's directory, where no program runs. After a success, the caller calls End.
func (h *Host) StartCommand(ctx context.Context, spec Spec, streams Streams) (*Program, error) {
	l := &launcher{Spec: spec, host: h, isCommand: true}
	return l.launch(ctx, 0, func(p *Program, child *exec.Cmd) { l.connect(p, child, streams) })
}

// StartBeside starts an operator's command as a part of the program.
func (p *Program) StartBeside(ctx context.Context, recipe Recipe, streams Streams) (*process.Guest, error) {
	child := p.launcher.command(p, recipe)
	p.launcher.connect(p, child, streams)
	return p.StartGuest(ctx, child)
}

// connect gives a child the streams, variables and working directory of an operator's command.
func (l *launcher) connect(p *Program, child *exec.Cmd, streams Streams) {
	child.Stdin, child.Stdout, child.Stderr = streams.Stdin, streams.Stdout, streams.Stderr
	child.Env = append(child.Env, streams.Env...)
	if p.image == nil {
		child.Dir = l.pathsOf(p).data
	}
}

// launch starts the command of the recipe in the key's directory. prepare completes the command.
func (l *launcher) launch(ctx context.Context, port int, prepare func(*Program, *exec.Cmd)) (*Program, error) {
	image, err := l.readImage()
	if err != nil {
		return nil, err
	}
	p := &Program{Token: rand.Text(), launcher: l, run: l.host.NewScratch(), port: port, image: image}
	p.Target = upstream.Target{Node: api.NodeID(p.Token), Address: "unix:" + filepath.Join(p.run, socketName)}
	if port != 0 {
		p.Target.Address = net.JoinHostPort("127.0.0.1", strconv.Itoa(port))
	}
	p.backlog = backlog.New(p.Target.Address)
	child := l.command(p, l.Recipe)
	prepare(p, child)
	isolation, err := l.isolate(ctx, p)
	if err == nil {
		err = l.giveNetwork(p, &isolation)
	}
	p.Resolver = isolation.Resolver()
	err = cmp.Or(err, l.Recipe.CheckKey(l.Key))
	if err == nil {
		l.Owner.Register(p)
		p.Process, err = l.host.config.StartProcess(child, isolation)
	}
	if err != nil {
		l.release(p)
		p.Discard()
		return nil, err
	}
	p.Started = time.Now()
	l.alive.Store(p.Process)
	l.Owner.Launched(p)
	return p, nil
}

// release frees what launch has given a program, except for its files.
func (l *launcher) release(p *Program) {
	l.alive.Store(nil)
	l.Owner.Unregister(p)
	if p.sharesPorts() {
		l.host.ports.free(p.port)
	}
	l.host.config.Forget(p.Target)
	if p.network != nil {
		p.network.Close()
	}
}
