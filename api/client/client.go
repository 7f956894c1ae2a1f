package client

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
)

// Limits of requests to the control plane.
const (
	attemptTimeout = 3 * time.Second        // one attempt at one member
	beatTimeout    = 500 * time.Millisecond // one attempt of a beat: the default TTL allows for three members
	fetchTimeout   = 5 * time.Second        // one attempt to get the full ring
	callTimeout    = 10 * time.Second       // all attempts of a call, unless its context ends earlier

	responseSizeMax  = 64 << 20 // bytes, decompressed: the diff of a full ring of 2^16 slots fits
	headerSizeMax    = 64 << 10 // bytes
	idlePerMemberMax = 4        // connections: one for the watch, one for beats, some for calls
	idleTimeout      = 90 * time.Second
	actorLengthMax   = 128 // bytes
)

// ErrUnreachable means that no member responded as a control plane does.
var ErrUnreachable = errors.New("no control-plane member answered")

// ErrUntrusted means that a member was reached, but the client rejected its certificate or it rejected the client's. The
// error is then ErrUnreachable, too.
var ErrUntrusted = errors.New("certificate rejected")

// Config configures a [Client]. Only Members is required.
type Config struct {
	// Members are the addresses of control-plane members, as base URLs or host:port. One is enough. The client turns to
	// others only after [Client.FollowMembers]; a [Transport] always does.
	Members []string
	// Service is the name of the service that the requests are for. Empty means the cluster's first service.
	Service string
	// Security configures TLS. By default connections are unencrypted.
	Security transport.Security
	// Token returns the token that is sent to the members, or "" for none. It is called for each request. Nil means no
	// token.
	Token func() string
	// Actor is the name under which the history shows changes of this client. By default the control plane chooses one.
	Actor string
	// FailFast makes calls fail at once if no member accepts a connection. Otherwise they wait for the control plane. It
	// is meant for commands that a person runs, not for servers.
	FailFast bool
	// Logger logs when a watch fails and when it works again. Nil discards these lines.
	Logger *slog.Logger
	// Send, if not nil, is called to send each request to a member, with the client's transport.
	Send func(via http.RoundTripper, request *http.Request) (*http.Response, error)
}

// hookedTransport sends requests with Config.Send.
type hookedTransport struct {
	*http.Transport
	send func(http.RoundTripper, *http.Request) (*http.Response, error)
}

func (t hookedTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	return t.send(t.Transport, r)
}

// Client is a client of one control plane. It is safe for concurrent use.
type Client struct {
	config   Config // for clients of other services
	members  *members
	follower *memberFollower // nil without FollowMembers
	tls      *transport.TLS  // nil without TLS
	http     *http.Client
	token    func() string
	actor    string
	failFast bool
	logger   *slog.Logger
	latest   *latestVersion
	bodyMax  int64

	closeResolver func()
}

// New returns a client. It connects with the first call.
func New(config Config) (*Client, error) {
	var closeResolver func()
	config.Security, closeResolver = config.Security.WithResolver()
	via := config.Security.Transport(transport.Identity{Role: transport.RoleMember})
	via.MaxIdleConnsPerHost = idlePerMemberMax
	via.IdleConnTimeout = idleTimeout
	via.MaxResponseHeaderBytes = headerSizeMax
	var sender http.RoundTripper = via
	if config.Send != nil {
		sender = hookedTransport{via, config.Send}
	}
	c, err := newClient(config, sender)
	if err != nil {
		closeResolver()
		return nil, err
	}
	c.closeResolver = closeResolver
	if !config.FailFast {
		config.Security.Resolver.Prepare(c.members.addresses()...)
	}
	return c, nil
}

func newClient(config Config, via http.RoundTripper) (*Client, error) {
	if len(config.Members) == 0 {
		return nil, errors.New("cannot make a control-plane client: it needs the address of at least one member")
	}
	urls := make([]string, len(config.Members))
	for i, member := range config.Members {
		base, err := BaseURL(member, config.Security.Scheme())
		if err != nil {
			return nil, fmt.Errorf("cannot make a control-plane client: %w", err)
		}
		urls[i] = base
	}
	if err := validateActor(config.Actor); err != nil {
		return nil, fmt.Errorf("cannot make a control-plane client: %w", err)
	}
	if config.Service != "" {
		if err := api.ValidateServiceName(config.Service); err != nil {
			return nil, fmt.Errorf("cannot make a control-plane client: %w", err)
		}
		via = &serviceTransport{via: via, name: config.Service}
	}
	logger := config.Logger
	if logger == nil {
		logger = slog.New(slog.DiscardHandler)
	}
	return &Client{
		config:   config,
		members:  newMembers(urls, rand.IntN(len(urls))),
		http:     &http.Client{Transport: via, CheckRedirect: transport.NoRedirect},
		tls:      config.Security.TLS,
		token:    config.Token,
		actor:    config.Actor,
		failFast: config.FailFast,
		logger:   logger,
		latest:   newLatestVersion(),
		bodyMax:  responseSizeMax,

		closeResolver: func() {},
	}, nil
}

// Close closes idle connections, and stops following the members and looking up their names. Calls in progress continue
// until their contexts end.
func (c *Client) Close() {
	c.follower.close()
	c.http.CloseIdleConnections()
	c.closeResolver()
}

// BaseURL returns the base URL of a member that is given as a base URL or as host:port. It has no trailing slash. A URL
// with another scheme is an error.
func BaseURL(member, scheme string) (string, error) {
	text := member
	if !strings.Contains(text, "://") {
		text = scheme + "://" + text
	}
	base, err := url.Parse(text)
	if err == nil && base.Scheme != scheme && (base.Scheme == "http" || base.Scheme == "https") {
		return "", fmt.Errorf("member %q: this client uses %s, %s", api.Truncate(member), scheme, schemeReasons[scheme])
	}
	if err != nil || base.Scheme != scheme || base.User != nil || strings.Trim(base.Path, "/") != "" ||
		base.RawQuery != "" || base.Fragment != "" {
		return "", fmt.Errorf("member %q is neither host:port nor %s://host:port", api.Truncate(member), scheme)
	}
	if err := api.ValidateAddress(base.Host); err != nil {
		return "", fmt.Errorf("member %q: %w", api.Truncate(member), err)
	}
	return scheme + "://" + base.Host, nil
}

// schemeReasons says why a client uses a scheme.
var schemeReasons = map[string]string{"http": "because it has no CA certificate", "https": "because it has a CA certificate"}

func validateActor(actor string) error {
	if len(actor) > actorLengthMax {
		return fmt.Errorf("the actor's name is longer than %d bytes", actorLengthMax)
	}
	for _, c := range []byte(actor) {
		if c < ' ' || c == 0x7f {
			return fmt.Errorf("the actor's name %q has control characters", api.Truncate(actor))
		}
	}
	return nil
}

type consistencyKey struct{}

// WithConsistency sets the consistency of reads with the returned context: "stale", "default" or "linearizable".
// docs/reference/control.md describes them.
//
// A linearizable read costs one or two round trips between the members, and no write to a disk: the leader waits until a majority has
// responded to a heartbeat. Concurrent reads share a heartbeat.
func WithConsistency(ctx context.Context, level string) context.Context {
	return context.WithValue(ctx, consistencyKey{}, level)
}

func consistency(ctx context.Context) string {
	level, _ := ctx.Value(consistencyKey{}).(string)
	return level
}
