package setup

import (
	"cmp"
	"context"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/stead-io/stead/cmd/stead/internal/setup/plan"
	"github.com/stead-io/stead/cmd/stead/internal/setup/spec"
	"github.com/stead-io/stead/internal/pace"
)

const (
	reopenPause = 2 * time.Second  // after all machines have failed
	reviewPause = 10 * time.Second // after a review of the link
)

// Gateway connects to a cluster through ssh to one of its machines. If that machine fails or is cut off from the members, it takes another.
// It implements transport.Dialer.
type Gateway struct {
	*Directory
	caller    Caller
	cache     string // the beginning of its files' paths; empty if there is no place for them
	running   context.Context
	stop      context.CancelFunc
	doubts    chan struct{} // has a value if a connection has failed since the last review
	reviewing sync.WaitGroup

	mu      sync.Mutex
	current *link
	former  *link // stays open for its connections, because it may only be stalled
	failed  time.Time
	failure error
}

func newGateway(d *Directory, caller Caller) *Gateway {
	caller.NeedsCertificate = false // only the first login may need one
	g := &Gateway{Directory: d, caller: caller, doubts: make(chan struct{}, 1)}
	path, _ := filepath.Abs(d.path)
	if cache, err := os.UserCacheDir(); err == nil {
		g.cache = filepath.Join(cache, "stead", "ssh-"+plan.Digest([]byte(path))[:8])
	}
	return g
}

// wasUsed reports whether a command has needed ssh so recently that its connection may be there.
func (g *Gateway) wasUsed() bool {
	info, err := os.Stat(g.cache)
	return err == nil && time.Since(info.ModTime()) < keepConnection
}

// open begins with the machine that the last command has used. After a success, the caller calls Close.
func (g *Gateway) open(ctx context.Context, needsCertificate bool) (greeting, error) {
	caller := g.caller
	caller.NeedsCertificate = needsCertificate
	last, _ := os.ReadFile(g.cache)
	first, err := g.loginOf(caller).toAny(ctx, g.machinesFrom(string(last)))
	if err != nil {
		if ctx.Err() == nil {
			_ = os.Remove(g.cache)
		}
		return greeting{}, err
	}
	g.useLocked(first) // no other goroutine has the gateway yet
	g.running, g.stop = context.WithCancel(context.WithoutCancel(ctx))
	g.reviewing.Go(g.reviewDoubts)
	return first.greeting, nil
}

func (g *Gateway) loginOf(caller Caller) login { return login{g.Directory, caller, g.cache} }

// machinesFrom returns all machines, beginning with the one of a name if there is one.
func (g *Gateway) machinesFrom(name string) []spec.Machine {
	i := max(0, slices.IndexFunc(g.Machines, func(m spec.Machine) bool { return m.Name == name }))
	return slices.Concat(g.Machines[i:], g.Machines[:i])
}

func (g *Gateway) useLocked(next *link) {
	g.current, g.failure = next, nil
	_ = os.WriteFile(g.cache, []byte(next.name), 0o600) // without it, the next command only takes longer
}

// DialContext implements transport.Dialer.
func (g *Gateway) DialContext(ctx context.Context, _, address string) (net.Conn, error) {
	current, err := g.openLink()
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: "tcp " + address, Err: err}
	}
	conn, err := current.Dial(ctx, address)
	if err != nil {
		select {
		case g.doubts <- struct{}{}:
		default:
		}
	}
	return conn, err
}

// openLink replaces a link that has ended. It takes no context, because a login may last longer than one attempt of the caller.
func (g *Gateway) openLink() (*link, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.running.Err() != nil {
		return nil, net.ErrClosed
	}
	if !g.current.IsClosed() || time.Since(g.failed) <= reopenPause {
		return g.current, g.failure
	}
	g.caller.Say("the connection to %s has ended", g.current.name)
	machines := g.machinesFrom(g.current.name)
	next, err := g.loginOf(g.caller).toAny(g.running, slices.Concat(machines[1:], machines[:1]))
	if err != nil {
		g.failed, g.failure = time.Now(), err
		return nil, err
	}
	g.useLocked(next)
	return next, nil
}

func (g *Gateway) reviewDoubts() {
	for g.running.Err() == nil {
		select {
		case <-g.doubts:
			g.review()
			_ = pace.Sleep(g.running, reviewPause)
		case <-g.running.Done():
		}
	}
}

// review moves new connections to another machine, if that one reaches the members and the current one does not. So a running command
// need not wait until ssh gives up. The login asks no question, because the command may be using the terminal.
func (g *Gateway) review() {
	g.mu.Lock()
	doubted := g.current
	g.mu.Unlock()
	if reachesMajority(g.running, doubted.Dial, cmp.Or(doubted.Control, g.Control())) || doubted.IsClosed() {
		return
	}
	others := slices.DeleteFunc(g.machinesFrom(doubted.name)[1:], func(m spec.Machine) bool {
		return readSSHConfig(g.running, g.withOwnLogin(m)).hasProxy() // BatchMode does not keep a proxy from asking
	})
	quiet := Caller{Name: g.caller.Name, Say: func(string, ...any) {}, IsQuiet: true}
	next, err := g.loginOf(quiet).toAny(g.running, others)
	if err != nil {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if next.IsCutOff || g.current != doubted || g.running.Err() != nil {
		next.close()
		return
	}
	g.caller.Say("%s no longer leads to the members; going through %s", doubted.name, next.name)
	g.former.close()
	g.former = doubted
	g.useLocked(next)
}

// Close ends all connections and logins.
func (g *Gateway) Close() {
	g.stop()
	g.mu.Lock()
	g.current.close()
	g.former.close()
	g.mu.Unlock()
	g.reviewing.Wait()
}
