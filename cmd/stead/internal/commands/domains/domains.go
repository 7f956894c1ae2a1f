// Package domains has stead domains.
package domains

import (
	"cmp"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
)

const domainsLong = `List the hosts that belong to keys or have certificates. The states of a certificate are:

  none      the cluster orders none: the members have no --acme-email
  pending   the leader orders it
  waiting   the host's DNS does not lead to the proxies yet
  failed    an order has failed and is repeated, or a proxy cannot use it
  valid     the proxies serve it
  expiring  its renewal has failed, or is overdue
  expired   clients refuse it, because it or a certificate in its chain has expired

Before an order, the leader checks that a proxy responds at the host's name: every few seconds at first, and later every
15 minutes. If nothing at all responds, as can happen behind NAT, it orders anyway. It repeats a failed order after 10 s,
and then at growing intervals of up to a day. While the CA is down, the intervals grow only to an hour, and each waiting
host gets an early attempt when the CA is back. The leader obeys the CA's Retry-After.

The leader renews a certificate when a third of its lifetime is left, or earlier if the CA asks for that. It renews a
certificate that lasts less than ten days at half of its lifetime. stead doctor and the alert SteadDomainNotRenewed name
expiring and expired hosts, even to readers.

Let's Encrypt allows 300 orders in three hours. Each week, it issues 50 certificates for one registered domain, and 5 for
one host. When a domain reaches its limit, only the new hosts of that domain wait.

This command prints the URL of the cluster's ACME account, which you need for CAA records and to ask for higher limits.
The cluster derives the account from --seal-key. If the CA has deactivated the account, add any host with --renew to open
a new one. External account binding is not supported.`

const domainsRemoveLong = `Remove a host, with its certificate. If you add the host again, the new order counts towards the CA's limits.

Deleting a key also removes its hosts, and a restore of the key brings them back. stead snapshot restore keeps the
cluster's list of hosts if that list is newer than the list in the snapshot.`

var domainColumns = []string{"HOST", "KEY", "STATE", "SOURCE", "EXPIRES", "PROBLEM"}

// Command returns stead domains.
func Command() *cobra.Command {
	command := &cobra.Command{Use: "domains", Short: "List, add and remove customers' hosts, with certificates", Long: domainsLong, Args: cobra.NoArgs}
	o := connection.AddFlags(command)
	o.List(command, domainColumns, func(s *connection.Session, _ []string) error {
		list, err := s.Client.Domains(s.Context(), "")
		if err != nil {
			return err
		}
		if list.Account != "" {
			s.Out.Say("account at the CA: %s", list.Account)
		}
		return s.Out.Print(list, func(t *output.Table) { *t = Table(list.Domains...) })
	})
	command.AddCommand(domainsAddCommand(o), domainsRemoveCommand(o))
	return command
}

// Table returns a table with a row for each host.
func Table(hosts ...api.Domain) output.Table {
	t := output.Table{Header: domainColumns}
	for _, host := range hosts {
		if !host.Retry.IsZero() {
			host.Problem += "; next order: " + output.Time(host.Retry)
		}
		if host.Redirect != "" {
			host.Host += " -> " + host.Redirect
		}
		if host.API {
			host.Host += " -> control API"
		}
		t.Add(host.Host, output.PrintableKey(cmp.Or(host.Key, "-")), host.State, cmp.Or(host.Source, "-"), cmp.Or(output.Time(host.Expires), "-"), host.Problem)
	}
	return t
}

func domainsRemoveCommand(o *connection.Flags) *cobra.Command {
	return &cobra.Command{
		Use: "remove HOST", Short: "Remove a host, with its certificate", Long: domainsRemoveLong, Args: cobra.ExactArgs(1),
		Example: "  stead domains remove shop.acme.com",
		RunE: o.Run(func(s *connection.Session, args []string) error {
			removed, err := s.Client.RemoveDomain(s.Context(), args[0])
			if err != nil {
				return err
			}
			if removed.Note != "" {
				s.Out.Say("%s", removed.Note)
			}
			return s.Out.Print(removed, func(t *output.Table) { t.Add("removed", removed.Host) })
		}),
	}
}
