// Package proxies has stead proxies.
package proxies

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
)

const proxiesLong = `List the proxies, with the ring version and the floating addresses of each.

Members with --dns-listen answer these queries. Give all members the same --dns-* flags, except for their addresses.

  proxy.stead A, AAAA          the addresses of the live proxies, in random order
  _http._tcp.proxy.stead SRV   their names and ports; proxy.stead SRV has the same. A proxy that advertises a host
                               name appears only here
  ID.proxy.stead A, AAAA       the address of one proxy, whatever its status
  proxy.stead SOA, NS          the members that serve DNS, as MEMBER.ns.proxy.stead

The answers leave out a proxy that stops, is down, or reaches few nodes. If more than half of the proxies' addresses are
missing, the answers have all of them. A member that cannot reach the leader gets the list through another member, or
else answers with its last list. Without --dns-advertise, a member with --dns-listen :53 advertises the address of its
API. If that address is not public, a member with --acme-dns advertises a public address of its machine.

stead help floating-addresses says when a floating address moves to another proxy.`

// Command returns stead proxies.
func Command() *cobra.Command {
	command := &cobra.Command{
		Use:   "proxies",
		Short: "List the proxies, with the ring version and the floating addresses of each",
		Long:  proxiesLong,
		Args:  cobra.NoArgs,
	}
	o := connection.AddFlags(command)
	o.List(command, proxyColumns, listProxies)
	command.AddCommand(&cobra.Command{
		Use:   "dismiss ID",
		Short: "Take a proxy that is down off the list",
		Long: `Take a proxy that is down off the list, so that no drain waits for it. First make sure that it does not run: a proxy
that is only cut off from the members goes on serving by its last ring. Its next beat lists it again.

The members take a silent proxy off the list themselves after 10 minutes. In mode none, they do so only if its address
refuses connections.`,
		Args: cobra.ExactArgs(1),
		RunE: o.Run(dismiss),
	})
	return command
}

func dismiss(s *connection.Session, args []string) error {
	id := api.ProxyID(args[0])
	if err := id.Validate(); err != nil {
		return exit.AsUsage(err)
	}
	if err := s.Client.DismissProxy(s.Context(), id); err != nil {
		return err
	}
	s.Out.Say("dismissed proxy %s", id)
	return listProxies(s, nil)
}

var proxyColumns = []string{"ID", "ADDRESS", "ADMIN", "STATUS", "RING", "LAG", "HEARD", "REFUSES", "TROUBLES", "FLOATING"}

func listProxies(s *connection.Session, _ []string) error {
	list, err := s.Client.Proxies(s.Context())
	if err != nil {
		return err
	}
	return s.Out.Print(list, func(t *output.Table) {
		t.Header = proxyColumns
		for _, proxy := range list.Proxies {
			version, heard := proxy.Version.String(), proxy.LastBeat.String()+" ago"
			if proxy.Version == (api.Version{}) { // it has sent no beat to the current leader
				version, heard = "", "over "+heard
			}
			t.Add(proxy.ID, proxy.Address, proxy.Admin, proxyStatus(proxy), version, proxy.Lag, heard, proxy.Nack, troublesOf(proxy), floatingOf(proxy))
		}
	})
}

func proxyStatus(proxy api.Proxy) string {
	if proxy.CutOff != "" {
		return proxy.Status + ", cut off"
	}
	if proxy.Ended {
		return proxy.Status + ", ended"
	}
	return proxy.Status
}

// troublesOf lists the nodes with which a proxy had errors recently, and how many.
func troublesOf(proxy api.Proxy) string {
	var said []string
	for _, trouble := range proxy.Troubles {
		text := fmt.Sprintf("%s: %d failed", trouble.Node, trouble.Total())
		if trouble.GivenUp {
			text += ", given up"
		}
		said = append(said, text)
	}
	return strings.Join(said, "; ")
}

// floatingOf lists the floating addresses that a proxy has, and those that it could not take.
func floatingOf(proxy api.Proxy) string {
	said := slices.Clone(proxy.FloatingAddresses)
	for _, other := range proxy.FloatingStandby {
		if other.Fault != "" {
			said = append(said, fmt.Sprintf("cannot take %s: %s", other.Address, other.Fault))
		}
	}
	return strings.Join(said, ", ")
}
