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
  expired   clients refuse it`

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
		Use: "remove HOST", Short: "Remove a host, with its certificate", Example: "  stead domains remove shop.acme.com", Args: cobra.ExactArgs(1),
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
