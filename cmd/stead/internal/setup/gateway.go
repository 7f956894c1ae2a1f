package setup

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/stead-io/stead/cmd/stead/internal/setup/plan"
	"github.com/stead-io/stead/cmd/stead/internal/setup/spec"
	"github.com/stead-io/stead/cmd/stead/internal/tunnel"
	"github.com/stead-io/stead/cmd/stead/pki"
)

const (
	// keepConnection is how long ssh keeps its connection after the last command.
	keepConnection = 5 * time.Minute
	noticeAfter    = 6 * time.Second // until a command says for which machine it waits
	reopenPause    = 2 * time.Second // after all machines have failed
	socketPathMax  = 86              // bytes: 104 on macOS, without the suffix that ssh adds
)

// Gateway connects to a cluster through ssh to one of its machines. If that fails, it takes another. It implements transport.Dialer.
type Gateway struct {
	*Directory
	caller           Caller
	needsCertificate bool
	cache            string // the beginning of its files' paths; empty if there is no place for them

	mu       sync.Mutex
	machines []spec.Machine // the one in use is first
	client   *tunnel.Client
	failed   time.Time
	failure  error
}

func newGateway(d *Directory, caller Caller, needsCertificate bool) *Gateway {
	g := &Gateway{Directory: d, caller: caller, needsCertificate: needsCertificate, machines: slices.Clone(d.Machines)}
	path, _ := filepath.Abs(d.path)
	if cache, err := os.UserCacheDir(); err == nil {
		g.cache = filepath.Join(cache, "stead", "ssh-"+plan.Digest([]byte(path))[:8])
	}
	last, _ := os.ReadFile(g.cache)
	if i := slices.IndexFunc(g.machines, func(m spec.Machine) bool { return m.Name == string(last) }); i > 0 {
		g.machines = slices.Concat(g.machines[i:], g.machines[:i])
	}
	return g
}

// wasUsed reports whether a command has needed ssh so recently that its connection may be there.
func (g *Gateway) wasUsed() bool {
	info, err := os.Stat(g.cache)
	return err == nil && time.Since(info.ModTime()) < keepConnection
}

// DialContext implements transport.Dialer.
func (g *Gateway) DialContext(ctx context.Context, _, address string) (net.Conn, error) {
	g.mu.Lock()
	if g.client.IsClosed() && time.Since(g.failed) > reopenPause && !errors.Is(g.failure, net.ErrClosed) {
		g.caller.Say("the connection to %s has ended", g.machines[0].Name)
		g.machines, g.needsCertificate = slices.Concat(g.machines[1:], g.machines[:1]), false
		if _, g.failure = g.open(context.WithoutCancel(ctx)); g.failure != nil { // a login may take longer than one attempt of the caller
			g.failed = time.Now()
		}
	}
	client, failure := g.client, g.failure
	g.mu.Unlock()
	if failure != nil {
		return nil, &net.OpError{Op: "dial", Net: "tcp " + address, Err: failure}
	}
	return client.Dial(ctx, address)
}

// Close ends all connections.
func (g *Gateway) Close() {
	if g.mu.TryLock() { // otherwise a login is running, whose pipes end with this process
		defer g.mu.Unlock()
		g.client.Close()
		g.failure = net.ErrClosed
	}
}

// open tries the machines one after another, because ssh may ask questions.
func (g *Gateway) open(ctx context.Context) (greeting, error) {
	for i, m := range g.machines {
		greeted, err := g.login(ctx, m)
		if err == nil {
			g.machines = slices.Concat(g.machines[i:], g.machines[:i])
			_ = os.WriteFile(g.cache, []byte(m.Name), 0o600) // without it, the next command only takes longer
			return greeted, nil
		} else if ctx.Err() != nil {
			return greeted, context.Cause(ctx)
		}
		g.caller.Say("cannot go through %s at %s: %s", m.Name, m.SSH, gist(err))
	}
	_ = os.Remove(g.cache)
	return greeting{}, fmt.Errorf("no machine of %s leads to the cluster at %s", spec.FileName, g.Control())
}

func (g *Gateway) login(ctx context.Context, m spec.Machine) (greeted greeting, err error) {
	defer time.AfterFunc(noticeAfter, func() { g.caller.Say("waiting for ssh to %s at %s", m.Name, m.SSH) }).Stop()
	s, err := startShell(m, "PATH="+plan.HelperPath+"\nexec "+plan.Call("stead", "setup", "tunnel", g.caller.Name), g.options(ctx, m)...)
	if err != nil {
		return greeted, err
	}
	defer context.AfterFunc(ctx, s.kill)()
	output := bufio.NewReader(s.output)
	if greeted, err = readGreeting(output); err != nil {
		s.close()
		if err = s.failure(ctx); !errors.Is(err, errUnreachable) && !errors.Is(err, errNotRoot) {
			err = fmt.Errorf("it lacks this version of Stead, which stead setup apply installs: %s", gist(err))
		}
		return greeted, err
	}
	if err = g.check(m, greeted); err == nil {
		g.client, err = tunnel.NewClient(shellPipes{output, s.requests, s})
	}
	if err != nil {
		s.close()
	}
	return greeted, err
}

func (g *Gateway) check(m spec.Machine, greeted greeting) error {
	ca, _ := os.ReadFile(g.secret(pki.CAName))
	switch {
	case len(ca) > 0 && greeted.CA != "" && !plan.IsSameCA(string(ca), greeted.CA):
		return fmt.Errorf("it belongs to another cluster than %s", g.secret(pki.CAName))
	case greeted.Machine != "" && greeted.Machine != m.Name:
		return fmt.Errorf("it was set up as %q", greeted.Machine)
	case g.needsCertificate && greeted.Certificate == "":
		return fmt.Errorf("it cannot issue a certificate, and %s has no valid one", SecretsDir)
	}
	return nil
}

// options make ssh notice a dead machine within ten seconds, and keep its connection for the next command, unless the user's settings do.
func (g *Gateway) options(ctx context.Context, m spec.Machine) []string {
	options := []string{"-o", "ConnectTimeout=5", "-o", "ServerAliveInterval=3", "-o", "ServerAliveCountMax=2"}
	if g.caller.IsQuiet {
		options = append(options, "-o", "BatchMode=yes")
	}
	socket := g.cache + plan.Digest([]byte(m.SSH))[:6]
	if g.cache == "" || os.MkdirAll(filepath.Dir(socket), 0o700) != nil || len(socket) > socketPathMax || strings.ContainsAny(socket, ` %$"'\`) ||
		cmp.Or(sshSetting(ctx, m, "controlpath"), "none") != "none" {
		return options
	}
	return append(options, "-o", "ControlMaster=auto", "-o", "ControlPath="+socket, "-o", fmt.Sprintf("ControlPersist=%.0f", keepConnection.Seconds()))
}

// readGreeting skips what login scripts print.
func readGreeting(output *bufio.Reader) (greeted greeting, err error) {
	for size := 0; size < responseMax; {
		line, err := output.ReadString('\n')
		if text, found := strings.CutPrefix(line, greetingPrefix); err != nil || found {
			return greeted, cmp.Or(err, json.Unmarshal([]byte(text), &greeted))
		}
		size += len(line)
	}
	return greeted, errors.New("the login prints too much")
}

// shellPipes end their ssh at once. It would otherwise wait for the machine, which may be gone.
type shellPipes struct {
	io.Reader
	io.Writer
	shell *shell
}

func (p shellPipes) Close() error {
	p.shell.kill()
	go p.shell.close()
	return nil
}
