package sidecar

import (
	"cmp"
	"context"
	"crypto/subtle"
	"errors"
	"fmt"
	"net"
	"net/http"
	"regexp"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/random"
	"github.com/stead-io/stead/nodesvc"
)

// StateListenDefault is a free port of the loopback interface.
const StateListenDefault = "127.0.0.1:0"

// localVariable is the environment variable in which the command finds the URL for its own requests to the sidecar.
const localVariable = "STEAD_SIDECAR"

// localPort is where the service itself sends requests: for the alarms of keys, for the state that it keeps in memory, and to other keys.
type localPort struct {
	listener net.Listener
	secret   string // the first element of each path, unless each program has its own
	server   *nodesvc.Server
	sender   *keySender
	open     context.Context // ends when the port is closed
	close    context.CancelFunc
}

// validateStateListen returns an error unless the address is one that only this machine reaches.
func validateStateListen(address string) error {
	host, _, err := net.SplitHostPort(address)
	if ip := net.ParseIP(host); err != nil || ip == nil || !ip.IsLoopback() {
		return fmt.Errorf("the address %q for the service's requests is not a loopback address such as %s", address, StateListenDefault)
	}
	return nil
}

// secretForm is that of Config.StateSecret. It needs no escaping in a URL.
var secretForm = regexp.MustCompile(`^[\w-]{16,128}$`)

// validateStateSecret returns an error unless the service can know the secret.
func (c Config) validateStateSecret() error {
	switch {
	case c.StateSecret != "" && c.PerKey != nil:
		return errors.New("with --per-key, each program gets a secret of its own: leave out --state-secret")
	case c.StateSecret != "" && !secretForm.MatchString(c.StateSecret):
		return errors.New("--state-secret needs 16 to 128 letters, digits, - and _")
	case c.StateSecret == "" && len(c.Command) == 0 && c.PerKey == nil && !strings.HasSuffix(c.StateListen, ":0"):
		return fmt.Errorf("--state-listen needs a secret: set STEAD_STATE_SECRET for the sidecar, and %s=http://%s/SECRET for the service",
			localVariable, c.StateListen)
	default:
		return nil
	}
}

// serveLocal serves the requests of the service.
func (s *Sidecar) serveLocal(listener net.Listener) {
	s.local = &localPort{listener: listener, sender: &keySender{config: s.config.Node, members: s.node.Members, logger: s.logger}}
	s.local.secret = cmp.Or(s.config.StateSecret, random.Hex(16))
	s.local.open, s.local.close = context.WithCancel(context.Background())
	s.local.server = nodesvc.NewServer(s.localRoutes(), s.logger)
	s.running.Go(func() {
		if err := s.local.server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
			s.failure.Set(fmt.Errorf("cannot serve the service's requests: %w", err))
		}
	})
}

func (s *Sidecar) localRoutes() http.Handler {
	mux, served := http.NewServeMux(), "/alarms, /keys, /send"
	alarms := s.node.Alarms.ForService()
	mux.Handle("/alarms", alarms)
	mux.Handle("/alarms/", alarms)
	if s.memory != nil {
		mux.Handle("/state", s.memory.Local())
		served += ", /state"
	}
	mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		api.NewProblem(api.CodeNotFound, "%s %s is not served here; there is only %s", api.Truncate(r.Method), api.Truncate(r.URL.Path), served).WriteTo(w)
	})
	if s.programs != nil {
		return s.programs.Requests.Local(s.withOtherKeys(mux))
	}
	return s.local.withSecret(s.withOtherKeys(mux))
}

// withSecret refuses other processes of the machine, and URLs that a visitor has made the service fetch.
func (p *localPort) withSecret(next http.Handler) http.Handler {
	next = http.StripPrefix("/"+p.secret, next)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		given, _, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
		if subtle.ConstantTimeCompare([]byte(given), []byte(p.secret)) != 1 {
			api.NewProblem(api.CodeForbidden, "the URL does not begin with the variable %s, which has a secret", localVariable).WriteTo(w)
			return
		}
		next.ServeHTTP(w, r)
	})
}

func (s *Sidecar) closeLocal() error {
	if s.local == nil {
		return nil
	}
	s.local.close()
	defer s.local.sender.close()
	return s.local.server.Close()
}

// environment returns what the command needs to know.
func (s *Sidecar) environment() []string {
	if s.local == nil {
		return nil
	}
	return []string{localVariable + "=http://" + s.local.listener.Addr().String() + "/" + s.local.secret}
}
