package connection

import (
	"errors"
	"net/http"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/cmd/stead/internal/keyclient"
	"github.com/stead-io/stead/internal/slotclient"
)

// WithKeys returns the function of a command that sends requests about keys to their nodes.
func (o *Flags) WithKeys(run func(*Session, keyclient.Client, []string) error) func(*cobra.Command, []string) error {
	return o.Run(o.AtNodes(run))
}

// AtNodes is WithKeys for a command that has connected to the members.
func (o *Flags) AtNodes(run func(*Session, keyclient.Client, []string) error) func(*Session, []string) error {
	return func(s *Session, args []string) error {
		config, closeResolver, err := o.NodesConfig(s)
		if err != nil {
			return err
		}
		defer closeResolver()
		view, err := s.Client.Ring(s.Context())
		if err != nil {
			return err
		}
		if view.Settings.State == api.StateNone {
			return errors.New("this command is for sidecars with --per-key, and the cluster has the state none")
		}
		nodes := slotclient.New(config, view)
		defer nodes.Close()
		return run(s, keyclient.Client{Nodes: nodes}, args)
	}
}

// NodesConfig returns the configuration for requests to nodes, with the operator's certificate. closeResolver stops looking up the
// names of nodes. The first request that changes something puts the command into the history.
func (o *Flags) NodesConfig(s *Session) (config slotclient.Config, closeResolver func(), err error) {
	security, err := o.SecurityForNodes(s)
	if err != nil {
		return slotclient.Config{}, nil, err
	}
	security, closeResolver = security.WithResolver()
	config = slotclient.Config{
		Cluster: s.Client, Scheme: security.Scheme(), Actor: o.ActorName(), BeforeWrite: s.Record.begin,
		Node: func(id api.NodeID) *http.Transport {
			return security.Transport(transport.Identity{Role: transport.RoleNode, Name: string(id)})
		},
	}
	if o.Silent != nil {
		config.Monitor = o.Silent.monitor
	}
	return config, closeResolver, nil
}
