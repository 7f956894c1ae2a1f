package connection

import (
	"context"
	"net/http"
	"sync"
	"sync/atomic"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/cmd/stead/internal/cli/scope"
)

// AddClusterFlags is AddFlags for a command that is about the whole cluster. It accepts --service, which then has no effect.
func AddClusterFlags(command *cobra.Command) *Flags {
	o := AddFlags(command)
	o.isClusterWide = true
	command.PersistentFlags().Lookup(scope.Flag).Hidden = true
	return o
}

// Service returns the name of the service that the user has chosen, or "" for the first one.
func (o *Flags) Service() string {
	if o.isClusterWide {
		return ""
	}
	return o.service
}

// ServiceNames lists the services for Flags.Complete.
func ServiceNames(ctx context.Context, c *client.Client) (names []string) {
	list, err := c.Services(ctx)
	if err != nil {
		return nil
	}
	for _, service := range list.Services {
		names = append(names, service.Name)
	}
	return names
}

// completeService completes --service. The flag may have a part of a name, or its variable the name of a service that is gone.
func (o *Flags) completeService(command *cobra.Command, _ []string, typed string) ([]string, cobra.ShellCompDirective) {
	o.isClusterWide = true
	return o.Complete(1, ServiceNames)(command, nil, typed)
}

// sendFunc is the type of client.Config.Send.
type sendFunc = func(http.RoundTripper, *http.Request) (*http.Response, error)

// heardService is the scope.Service of a command. It learns from the members' responses whether the cluster has several services.
type heardService struct {
	command *cobra.Command
	chosen  string
	members *client.Client

	name atomic.Pointer[string] // nil before the first response
}

// listen returns a function that sends like next. Where there are several services, a command that may change one says which, before
// all its other output.
func (h *heardService) listen(next sendFunc) sendFunc {
	return func(via http.RoundTripper, request *http.Request) (*http.Response, error) {
		response, err := next(via, request)
		if err != nil || response.Header.Get(api.HeaderCluster) == "" {
			return response, err
		}
		name := response.Header.Get(api.HeaderService)
		isOther := name != "" && h.chosen != "" && name != h.chosen
		if !isOther && h.name.CompareAndSwap(nil, &name) && name != "" && !OnlyReads(h.command) {
			h.command.PrintErrln("using the service " + name)
		}
		return response, nil
	}
}

// Name implements scope.Service.
func (h *heardService) Name() string {
	if h.name.Load() == nil {
		_, _ = h.members.Cluster(client.WithConsistency(h.command.Context(), "stale")) // even a refusal names the service
	}
	if name := h.name.Load(); name != nil {
		return *name
	}
	return h.chosen
}

// Chosen implements scope.Service.
func (h *heardService) Chosen() string {
	if name := h.name.Load(); name != nil && h.command.Flags().Changed(scope.Flag) {
		return *name
	}
	return ""
}

// SecurityForNodes returns how the command connects to the nodes of a session's service, whose certificates hold only for that service.
func (o *Flags) SecurityForNodes(s *Session) (transport.Security, error) {
	security, err := o.Security(WarningsOf(s.Command))
	known := &knownSettings{session: s}
	return security.ForService(known.get), err
}

// knownSettings asks for the settings of a service when the first certificate needs them.
type knownSettings struct {
	session *Session

	mu       sync.Mutex
	settings *api.Settings
}

// get returns only what the user has said of the service as long as no member responds.
func (k *knownSettings) get() api.Settings {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.settings == nil {
		view, err := k.session.Client.Ring(client.WithConsistency(k.session.Context(), "stale"))
		if err != nil {
			return api.Settings{Service: k.session.Service, Added: k.session.Service != ""}
		}
		k.settings = &view.Settings
	}
	return *k.settings
}
