package controlplane

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/controlplane/internal/consensus"
	"github.com/stead-io/stead/controlplane/internal/dns"
	"github.com/stead-io/stead/controlplane/internal/httpapi"
	"github.com/stead-io/stead/controlplane/internal/issuer"
	"github.com/stead-io/stead/controlplane/internal/peers"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/durable"
)

const (
	idleConnections = 64
	memberTimeout   = 10 * time.Second
	// drainTimeout is how long running requests may take to finish when the member stops.
	drainTimeout = 5 * time.Second
)

// Member is a running control-plane member.
type Member struct {
	config   Config
	logger   *slog.Logger
	identity *peers.Identity
	lock     *durable.Lock
	first    *service
	services *serviceSet
	raft     *raftRunner
	dns      *dns.Server // nil if this member does not answer DNS queries
	http     *http.Client
	issuer   issuer.Config

	nameserver string // see Config.nameserverHost

	closeResolver func() // stops looking up the names of members and nodes

	apiListener  net.Listener
	raftListener net.Listener

	stop       context.CancelFunc
	done       chan struct{} // closed when the member has failed or was closed
	goroutines sync.WaitGroup

	failOnce sync.Once
	err      error
}

// Open starts a member. Its API accepts requests at once. Raft starts as soon as the founding members have found each
// other, or the existing cluster has added this member.
func Open(config Config) (*Member, error) {
	if config.Expect == 0 {
		config.Expect = expectedMembers(config)
	}
	if err := config.Validate(); err != nil {
		return nil, fmt.Errorf("cannot open the control plane: %w", err)
	}
	lock, err := durable.LockDir(config.DataDir)
	if err != nil {
		return nil, fmt.Errorf("cannot open the control plane: %w", err)
	}
	m := &Member{config: config, logger: config.Logger.With("member", config.Name), lock: lock, done: make(chan struct{})}
	m.config.Security, m.closeResolver = config.Security.WithResolver()
	if err := m.open(); err != nil {
		m.closeListeners()
		m.closeResolver()
		_ = lock.Unlock()
		return nil, fmt.Errorf("cannot open the control plane: %w", err)
	}
	m.logger.Info("control member is serving", "id", m.first.local.ID(), "api", m.APIAddr(), "raft", m.RaftAddr())
	return m, nil
}

// expectedMembers is the number of founding members if it is not configured: those in Join, and this one.
func expectedMembers(config Config) int {
	others := 0
	for _, address := range config.Join {
		if address != config.Listen && address != config.Advertise {
			others++
		}
	}
	return others + 1
}

func (m *Member) open() error {
	hasState, err := m.loadIdentity()
	if err != nil {
		return err
	}
	if m.issuer, err = m.config.issuerConfig(); err != nil {
		return err
	}
	if err := m.listen(); err != nil {
		return err
	}
	m.http = &http.Client{Timeout: memberTimeout, Transport: memberTransport(m.config.Security), CheckRedirect: transport.NoRedirect}
	if err := m.openDNS(); err != nil {
		return err
	}
	if err := m.connectParts(hasState); err != nil {
		return err
	}
	m.run(hasState)
	return nil
}

// loadIdentity reads who this member is and whether it has a Raft log. If only one of the two is there, the other was
// lost, and the member must not start: it could help to elect a leader that lacks entries which this member had once
// acknowledged.
func (m *Member) loadIdentity() (hasState bool, err error) {
	dir := m.config.DataDir
	if consensus.HasDatabase(dir) && !peers.HasIdentity(dir) {
		return false, m.unusable("%s holds a Raft log but no member.json, which says whose log it is", dir)
	}
	if m.identity, err = peers.LoadIdentity(dir, m.config.Name); errors.Is(err, peers.ErrDamaged) {
		return false, m.unusable("%v", err)
	} else if err != nil {
		return false, err
	}
	if hasState, err = consensus.HasState(dir, m.logger); errors.Is(err, consensus.ErrDamaged) {
		return false, m.unusable("%v", err)
	} else if err != nil {
		return false, err
	}
	if m.identity.Joined && !hasState {
		return false, m.unusable("member %s has lost its Raft log in %s", m.config.Name, dir)
	}
	return hasState, nil
}

// unusable is the problem of a member whose directory is damaged. An older copy of the directory would lack entries, too.
func (m *Member) unusable(format string, args ...any) error {
	return api.NewProblem(api.CodeStorageFailed, format, args...).
		WithNext("if other members run: stead members replace %s %s --no-wait, then start %s with an empty --data-dir; if it was the only member, restore a snapshot into a new cluster",
			m.config.Name, m.config.Name, m.config.Name)
}

// failToApply stops the member because it cannot apply a log entry. Entries that earlier versions have stored have no checksum,
// so damage may be found only now.
func (m *Member) failToApply(err error) {
	if !errors.Is(err, fsm.ErrUnknownCommand) {
		err = m.unusable("the Raft log in %s is damaged: %v", m.config.DataDir, err)
	}
	m.fail(err)
}

// run starts the member's goroutines. Close stops them and waits for them.
func (m *Member) run(hasState bool) {
	ctx, cancel := context.WithCancel(context.Background())
	m.stop = cancel
	m.services.start(ctx)
	gossip := &peers.Gossip{
		Directory: m.first.local.directory, Join: m.config.Join, Scheme: m.config.Security.Scheme(), HTTP: m.http, Logger: m.logger,
		Settled: func() bool { return m.first.local.State().Cluster != "" },
		Fatal:   m.fail,
	}
	if own := m.config.Security.TLS; own != nil {
		renewals := &renewer{config: m.config, local: m.first.local, members: m.first.members, http: m.http, started: time.Now(), lastRan: own.Validity().Begins}
		renewals.serve(ctx, m.first.server.HTTP())
		m.goroutines.Go(func() { own.KeepRenewed(ctx, renewals.renewOwn) })
	}
	m.goroutines.Go(func() { gossip.Run(ctx) })
	m.goroutines.Go(m.services.run)
	m.goroutines.Go(func() { m.first.server.FollowRoster(ctx) })
	m.goroutines.Go(func() { newRosterFile(m.config.DataDir, m.logger).keep(ctx, m.first.roster, m.first.local) })
	if m.dns != nil {
		m.goroutines.Go(func() { m.dns.Run(ctx) })
	}
	m.goroutines.Go(func() {
		if err := m.first.server.HTTP().Serve(m.apiListener); !errors.Is(err, http.ErrServerClosed) {
			m.fail(fmt.Errorf("cannot serve the control API: %w", err))
		}
	})
	m.goroutines.Go(func() { m.raft.run(ctx, hasState) })
	if m.config.SnapshotDir != "" {
		m.goroutines.Go(func() { m.first.snapshots.run(ctx) })
	}
}

// Ready returns why clients should use other members than this one now, or nil. The path /readyz responds with the same.
func (m *Member) Ready() *api.Problem { return httpapi.Ready(m.first.local) }

// IsLeader reports whether this member is the leader, and ready to act as one.
func (m *Member) IsLeader() bool { return m.first.local.IsLeader() }

// APIAddr and RaftAddr are the host:port that this member listens on.
func (m *Member) APIAddr() string  { return m.apiListener.Addr().String() }
func (m *Member) RaftAddr() string { return m.raftListener.Addr().String() }

// Done is closed when the member has failed or was closed; Err returns the reason.
func (m *Member) Done() <-chan struct{} { return m.done }

// Err returns why the member failed. It is nil while the member runs, and after Close.
func (m *Member) Err() error {
	select {
	case <-m.done:
		return m.err
	default:
		return nil
	}
}

func (m *Member) fail(err error) {
	m.failOnce.Do(func() {
		m.err = err
		close(m.done)
	})
}

// Close stops the member. It ends long-polls and event streams, lets other requests finish for as long as ctx allows,
// and hands over leadership. All goroutines have ended when it returns, unless the member has failed.
func (m *Member) Close(ctx context.Context) error {
	m.stop()
	graceful, cancel := context.WithTimeout(ctx, drainTimeout)
	defer cancel()
	err := m.first.server.HTTP().Shutdown(graceful)
	if errors.Is(err, context.DeadlineExceeded) {
		m.logger.Warn("closing connections whose requests did not finish in time", "timeout", drainTimeout.String())
		err = m.first.server.HTTP().Close()
	}
	if !m.awaitGoroutines() {
		return errors.Join(err, errors.New("parts of the member still wait for what has failed"))
	}
	m.closeListeners()
	m.first.monitor.Close()
	m.http.CloseIdleConnections()
	m.closeResolver()
	m.fail(nil)
	return errors.Join(err, m.lock.Unlock())
}

// awaitGoroutines reports whether they have ended. After a failure it gives up: a call of a damaged log never returns.
func (m *Member) awaitGoroutines() bool {
	ended := make(chan struct{})
	go func() { m.goroutines.Wait(); close(ended) }()
	var patience <-chan time.Time
	if m.Err() != nil {
		patience = time.After(4 * drainTimeout)
	}
	select {
	case <-ended:
		return true
	case <-patience:
		return false
	}
}

func (m *Member) closeListeners() {
	for _, listener := range []net.Listener{m.apiListener, m.raftListener} {
		if listener != nil {
			_ = listener.Close() // the servers have usually closed them already
		}
	}
	if m.dns != nil {
		m.dns.Close()
	}
}
