package main

import (
	"cmp"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/domains"
	"github.com/stead-io/stead/internal/noroute"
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

func domainsCommand() *cobra.Command {
	command := &cobra.Command{Use: "domains", Short: "List, add and remove customers' hosts, with certificates", Long: domainsLong, Args: cobra.NoArgs}
	o := newOperator(command)
	o.list(command, domainColumns, func(s *clientCommand, _ []string) error {
		list, err := s.Client.Domains(s.Context(), "")
		if err != nil {
			return err
		}
		if list.Account != "" {
			s.out.say("account at the CA: %s", list.Account)
		}
		return s.out.print(list, func(t *table) { *t = domainsTable(list.Domains...) })
	})
	command.AddCommand(domainsAddCommand(o), domainsRemoveCommand(o))
	return command
}

func domainsTable(hosts ...api.Domain) table {
	t := table{header: domainColumns}
	for _, host := range hosts {
		if !host.Retry.IsZero() {
			host.Problem += "; next order: " + formatTime(host.Retry)
		}
		if host.Redirect != "" {
			host.Host += " -> " + host.Redirect
		}
		if host.API {
			host.Host += " -> control API"
		}
		t.add(host.Host, printableKey(cmp.Or(host.Key, "-")), host.State, cmp.Or(host.Source, "-"), cmp.Or(formatTime(host.Expires), "-"), host.Problem)
	}
	return t
}

func domainsRemoveCommand(o *clientFlags) *cobra.Command {
	return &cobra.Command{
		Use: "remove HOST", Short: "Remove a host, with its certificate", Example: "  stead domains remove shop.acme.com", Args: cobra.ExactArgs(1),
		RunE: o.run(func(s *clientCommand, args []string) error {
			removed, err := s.Client.RemoveDomain(s.Context(), args[0])
			if err != nil {
				return err
			}
			if removed.Note != "" {
				s.out.say("%s", removed.Note)
			}
			return s.out.print(removed, func(t *table) { t.add("removed", removed.Host) })
		}),
	}
}

// keyOfHost returns the encoded key for which a request's host is listed, or "".
func keyOfHost(s *clientCommand, host string) (string, error) {
	if _, problem := domains.ParseHost(host); problem != nil {
		return "", nil
	}
	list, err := s.Client.Domains(s.Context(), host)
	switch {
	case api.CodeOf(err) == api.CodeForbidden:
		if status, err := s.Client.DomainStatus(s.Context()); err != nil || len(status.States) > 0 {
			s.out.say("a listed host would decide before the rules; only operators see those")
		}
		return "", nil
	case noroute.Is(err): // the members run an earlier version
		return "", nil
	}
	if err != nil || len(list.Domains) == 0 {
		return "", err
	}
	listed := list.Domains[len(list.Domains)-1] // a wildcard comes first
	if listed.Redirect != "" {
		s.out.say("proxies redirect this host to %s", listed.Redirect)
	}
	if listed.API {
		s.out.say("proxies lead this host to the control API")
	}
	return listed.Key, nil
}
