package sidecar

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc"
)

// StateListenDefault is a free port of the loopback interface.
const StateListenDefault = "127.0.0.1:0"

// localVariable is the environment variable in which the command finds the URL for its own requests to the sidecar.
const localVariable = "STEAD_SIDECAR"

// localPort is where the service itself sends requests: for the alarms of keys, for the state that it keeps in memory, and to other keys.
type localPort struct {
	listener net.Listener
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

// serveLocal serves the requests of the service.
func (s *Sidecar) serveLocal(listener net.Listener) {
	s.local = &localPort{listener: listener, sender: &keySender{config: s.config.Node, members: s.node.Members, logger: s.logger}}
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
	alarms := s.node.AlarmsHandler()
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
	return s.withOtherKeys(mux)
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
	return []string{localVariable + "=http://" + s.local.listener.Addr().String()}
}
