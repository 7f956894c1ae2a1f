// Package console has stead console.
package console

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
	"github.com/stead-io/stead/cmd/stead/internal/console"
)

// Command returns stead console.
func Command() *cobra.Command {
	var listen string
	var open bool
	command := &cobra.Command{
		Use:   "console",
		Short: "Look at a cluster in a browser",
		Long: `Look at a cluster in a browser. The command serves the console on a port of this machine, and sends its requests to
the cluster with your certificate or token, until Ctrl-C. It prints the address to open.

Everyone who knows that address has your permissions. It is valid until the command ends.

If the cluster has several services, the first page lists them. With --service, it is the overview of that service.

Only operators see the pages about keys and releases. A key is "awake" while its program runs, and otherwise "asleep". It
is "failing" if the program's last start has failed, or the program keeps crashing, and "not responding" if its requests
time out. "Not known" means that the key's node could not be asked. Setting a variable needs nodes with --allow-deploy,
and stops the key's program. The console never shows a variable's value. On the page Releases, a sleeping key is "due" until
its next request upgrades it.

The link to a key's site uses one of the key's hosts, preferably one with a certificate, or else a key rule for hosts,
paths or queries. Wildcards, redirects and hosts with an expired certificate get no link. In Kubernetes and with
--trusted-proxies, only a key with a host has a link.

Type a time as an age (2h, 7d, now), or as a date (2027-01-02 15:04). A date is in the browser's time zone, unless it ends
in Z or an offset. The filter of the page History is part of its address. In its timeline, red marks slots that had no node
or whose node was down, and a hatched period is a gap in the history.`,
		Example: `  stead console --open
  stead console --control 10.0.0.1:7400,10.0.0.2:7400 --tls-cert ann.pem --tls-key ann-key.pem --tls-ca ca.pem`,
		Args: cobra.NoArgs,
	}
	o := connection.AddFlags(command)
	command.RunE = o.Run(func(s *connection.Session, _ []string) error { return serveConsole(o, s, listen, open) })
	command.Flags().StringVar(&listen, "listen", "127.0.0.1:0", "loopback `address` to serve the console on; port 0 selects a free one")
	command.Flags().BoolVar(&open, "open", false, "open the console in your browser")
	return command
}

// consoleAddress is what `stead console` prints.
type consoleAddress struct {
	URL string `json:"url"`
}

// serveConsole serves the console until the command's context ends.
func serveConsole(o *connection.Flags, s *connection.Session, listen string, open bool) error {
	listener, err := transport.Security{}.Listen(listen)
	if errors.Is(err, transport.ErrExposed) {
		return exit.Usage("--listen must be a loopback address, because everyone who reaches it has your permissions; from another machine, use ssh -L")
	}
	if err != nil {
		return err
	}
	defer listener.Close()
	caller, err := s.Client.Whoami(s.Context())
	if err != nil {
		return err
	}
	config, err := consoleConfig(o, s)
	if err != nil {
		return err
	}
	served := console.New(config)
	defer served.Close()
	following, stop := context.WithCancel(s.Context())
	defer served.Follow(following)()
	defer stop()
	address := consoleAddress{served.URL(listener.Addr())}
	if err := s.Out.Print(address, func(t *output.Table) { t.Add(address.URL) }); err != nil {
		return err
	}
	may := "may change the cluster"
	if caller.Authenticated {
		may = fmt.Sprintf("has the permissions of %s %s", caller.Role, caller.Name)
	}
	s.Out.Say("open this address in your browser; everyone who knows it %s. Ctrl-C ends it", may)
	if open {
		remove, err := console.OpenBrowser(address.URL)
		if err != nil {
			s.Out.Say("%v", err)
		} else {
			defer remove()
		}
	}
	return serveUntilDone(s.Context(), listener, served)
}

func consoleConfig(o *connection.Flags, s *connection.Session) (config console.Config, err error) {
	logger := connection.WarningsOf(s.Command)
	config = console.Config{Actor: o.ActorName()}
	if o.Service() != "" {
		cluster, err := s.Client.Cluster(client.WithConsistency(s.Context(), "stale"))
		if err != nil {
			return config, err
		}
		if len(cluster.Services) > 0 { // an older member has no paths for services
			config.Service = o.Service()
		}
	}
	if config.Security, err = o.Security(logger); err != nil {
		return config, err
	}
	if config.Token, err = o.Token(logger); err != nil {
		return config, err
	}
	for _, member := range o.Control {
		base, err := client.BaseURL(member, o.TLS.Scheme())
		if err != nil {
			return config, exit.AsUsage(err)
		}
		config.Members = append(config.Members, base)
	}
	return config, nil
}

// serveUntilDone serves HTTP until ctx ends, and then closes all connections: those of event streams have no end.
func serveUntilDone(ctx context.Context, listener net.Listener, handler http.Handler) error {
	const headerTimeout = 5 * time.Second
	server := &http.Server{Handler: handler, ReadHeaderTimeout: headerTimeout}
	stop := context.AfterFunc(ctx, func() { _ = server.Close() })
	defer stop()
	if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("cannot serve the console: %w", err)
	}
	return nil
}
