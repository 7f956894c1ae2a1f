package conformance

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/tests/cluster"
)

// Config says where a cluster is.
type Config struct {
	Members, Proxies []string // host:port
	DataDir          string
	TLS              transport.Files
}

// Client is a running client program. It is safe for concurrent use.
type Client struct {
	Name string

	command *exec.Cmd
	stdin   io.WriteCloser
	stderr  bytes.Buffer
	ended   chan struct{}

	mu      sync.Mutex
	last    int
	waiting map[int]chan Response
}

// readyTimeout and lateMax are how long a program may take to start, and to report that the time of a request is over. Both only end tests
// that hang.
const (
	readyTimeout = 30 * time.Second
	lateMax      = 10 * time.Second
)

var (
	// ErrEnded means that the client program has ended.
	ErrEnded = errors.New("the client program has ended")
	// ErrNotInstalled means that a client program needs something that this machine does not have.
	ErrNotInstalled = errors.New("not installed")
)

// notInstalled is the exit status of a program that lacks a library.
const notInstalled = 3

// StartAll starts all client programs. For those that cannot run on this machine it adds a test that is skipped.
func StartAll(t *testing.T, configure func(Program) Config) (clients []*Client) {
	t.Helper()
	started, errs := make([]*Client, len(Programs)), make([]error, len(Programs))
	var starting sync.WaitGroup
	for i, program := range Programs {
		config := configure(program)
		starting.Go(func() { started[i], errs[i] = Start(t, program, config) })
	}
	starting.Wait()
	for i, program := range Programs {
		switch {
		case errors.Is(errs[i], ErrNotInstalled):
			t.Run(program.Name, func(t *testing.T) { t.Skip(errs[i]) })
		case errs[i] != nil:
			t.Error(errs[i])
		default:
			clients = append(clients, started[i])
		}
	}
	if t.Failed() {
		t.FailNow()
	}
	return clients
}

// Start starts a client program, which runs until the test ends. It returns an error with the program's output if it does not get ready.
func Start(t testing.TB, program Program, config Config) (*Client, error) {
	t.Helper()
	args := append(program.command(t), "--members", strings.Join(config.Members, ","))
	if len(config.Proxies) > 0 {
		args = append(args, "--proxies", "http://"+strings.Join(config.Proxies, ",http://"))
	}
	if config.DataDir != "" {
		args = append(args, "--data-dir", config.DataDir)
	}
	if config.TLS != (transport.Files{}) {
		args = append(args, "--ca", config.TLS.CA, "--cert", config.TLS.Cert, "--key", config.TLS.Key)
	}
	c := &Client{Name: program.Name, command: exec.Command(args[0], args[1:]...), ended: make(chan struct{}), waiting: make(map[int]chan Response)}
	c.command.Stderr = &c.stderr
	stdout, err := c.command.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if c.stdin, err = c.command.StdinPipe(); err != nil {
		return nil, err
	}
	if err := c.command.Start(); errors.Is(err, exec.ErrNotFound) {
		return nil, fmt.Errorf("%w: %w", ErrNotInstalled, err)
	} else if err != nil {
		return nil, err
	}
	ready := make(chan struct{})
	go c.receive(stdout, ready)
	t.Cleanup(func() {
		c.Stop()
		if t.Failed() && c.stderr.Len() > 0 {
			t.Logf("--- last lines of %s ---\n%s", c.Name, c.stderr.Bytes()[max(0, c.stderr.Len()-shown):])
		}
	})
	select {
	case <-ready:
		return c, nil
	case <-time.After(readyTimeout):
	case <-c.ended:
	}
	c.Stop()
	if c.command.ProcessState.ExitCode() == notInstalled {
		return nil, fmt.Errorf("%w: %s", ErrNotInstalled, c.stderr.Bytes())
	}
	return nil, fmt.Errorf("%s does not get ready: %s", c.Name, c.stderr.Bytes())
}

// shown is how many bytes of a program's stderr are printed if a test fails.
const shown = 2 << 10

// Stop ends the program.
func (c *Client) Stop() {
	_ = c.stdin.Close()
	select {
	case <-c.ended:
	case <-time.After(lateMax):
		_ = c.command.Process.Kill()
		<-c.ended
	}
}

// receive reads responses until the program has ended.
func (c *Client) receive(stdout io.Reader, ready chan<- struct{}) {
	defer close(c.ended)
	defer func() { _ = c.command.Wait() }()
	lines := bufio.NewReader(stdout)
	if first, err := lines.ReadString('\n'); err != nil || strings.Join(strings.Fields(first), "") != Ready {
		return
	}
	close(ready)
	for {
		line, err := lines.ReadBytes('\n')
		if err != nil {
			return
		}
		var response Response
		if err := json.Unmarshal(line, &response); err != nil {
			response.Error = fmt.Sprintf("%v: %s", err, line)
		}
		c.mu.Lock()
		waiter := c.waiting[response.ID]
		delete(c.waiting, response.ID)
		c.mu.Unlock()
		if waiter != nil {
			waiter <- response
		}
	}
}

// requestTimeout is the time limit of requests that set none, in seconds. It is longer than any fault lasts.
const requestTimeout = 20

// Send sends a request. The error says that there was no complete response.
func (c *Client) Send(request Request) (Response, error) {
	if request.Timeout == 0 {
		request.Timeout = requestTimeout
	}
	result := make(chan Response, 1)
	c.mu.Lock()
	c.last++
	request.ID = c.last
	c.waiting[request.ID] = result
	line, err := json.Marshal(request)
	if err == nil {
		_, err = c.stdin.Write(append(line, '\n'))
	}
	c.mu.Unlock()
	if err != nil {
		return Response{}, fmt.Errorf("%w: %w", ErrEnded, err)
	}
	select {
	case response := <-result:
		if response.Error != "" {
			return response, errors.New(response.Error)
		}
		return response, nil
	case <-c.ended:
		return Response{}, ErrEnded
	case <-time.After(time.Duration(request.Timeout*float64(time.Second)) + lateMax):
		return Response{}, errors.New("the client program has reported nothing in time")
	}
}

// Last returns the ID of the last request.
func (c *Client) Last() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.last
}

// HasFinished reports whether no request up to this ID waits for its response.
func (c *Client) HasFinished(last int) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for id := range c.waiting {
		if id <= last {
			return false
		}
	}
	return true
}

// Program is a client program.
type Program struct {
	Name string
	// Library is false for the program that knows nothing of Stead, and sends its requests to proxies.
	Library bool
	command func(testing.TB) []string
}

// Programs are the client programs. The first one sends its requests through proxies: the others must do as well.
var Programs = []Program{
	{"proxy", false, func(t testing.TB) []string { return []string{build(t), "--through-proxies"} }},
	{"go", true, func(t testing.TB) []string { return []string{build(t)} }},
	{"node", true, func(t testing.TB) []string { return []string{"node", filepath.Join(dir(t), "node.js")} }},
	{"requests", true, python("requests")},
	{"httpx", true, python("httpx")},
	{"httpx-async", true, python("httpx-async")},
}

// python returns the command for one of the libraries for Python. PYTHON is the interpreter that has it.
func python(library string) func(testing.TB) []string {
	return func(t testing.TB) []string {
		return []string{cmp.Or(os.Getenv("PYTHON"), "python3"), filepath.Join(dir(t), "python.py"), library}
	}
}

// built is the program for Go.
var built struct {
	once sync.Once
	path string
	err  error
}

// dir is the directory of the client programs.
func dir(t testing.TB) string {
	return filepath.Join(cluster.Root(t), "tests/internal/conformance/clients")
}

func build(t testing.TB) string {
	t.Helper()
	built.once.Do(func() {
		var folder string
		if folder, built.err = os.MkdirTemp("", "stead-conformance-"); built.err != nil {
			return
		}
		built.path = filepath.Join(folder, "client")
		command := exec.Command("go", "build", "-o", built.path, ".")
		command.Dir = dir(t)
		if output, err := command.CombinedOutput(); err != nil {
			built.err = fmt.Errorf("%w: %s", err, output)
		}
	})
	if built.err != nil {
		t.Fatalf("cannot build the client program: %v", built.err)
	}
	return built.path
}

// Remove removes what was built. A TestMain calls it at the end.
func Remove() {
	if built.path != "" {
		_ = os.RemoveAll(filepath.Dir(built.path))
	}
}
