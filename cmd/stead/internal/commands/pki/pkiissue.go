package pki

import (
	"cmp"
	"time"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/internal/pki"
)

func pkiIssueCommand(dir *string) *cobra.Command {
	request := pki.Request{Days: pki.DaysLeafDefault}
	var out string
	command := &cobra.Command{
		Use:   "issue ROLE NAME",
		Short: "Create a certificate and its key",
		Long: `Create a certificate and its key, and print the flags that use them. ROLE is member, proxy, node, operator,
reader or client. NAME is the name of the member, the id of the proxy or node, or the name of a person or program. With
the NAME '*', all proxies can use the certificate, for example if they get random ids.

A node's certificate holds for one service: the one that --service names, or else the cluster's first. Its files are then
named node-NAME@SERVICE. All other certificates hold for every service.

The ROLE intermediate creates a CA for the member NAME, which lasts as long as the root. A member that has it beside its
certificate renews the cluster's certificates. If --dir has no ca-key.pem, an intermediate there signs.

A process renews its certificate after half of its lifetime, or at its start if the certificate has expired, and keeps the
new one in its data directory. Members renew only for members and nodes that are in the cluster, and for proxies with the
same name as one of those. A proxy with another name must renew before its certificate expires, unless the whole cluster was
off, and must not have the name of a node that was removed with its state.

On the machines of stead setup, root has the operator's certificate root@NAME. It lasts a day, and is renewed for as long as
the machine is in the cluster.`,
		Args: cobra.ExactArgs(2),
		ValidArgsFunction: func(_ *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
			var words []string
			for _, role := range transport.Roles {
				if len(args) == 0 {
					words = append(words, string(role))
				}
			}
			return words, cobra.ShellCompDirectiveNoFileComp
		},
		RunE: func(command *cobra.Command, args []string) (err error) {
			request.Name = args[1]
			if args[0] != string(transport.RoleNode) && cli.SourceOf(command.Flag("service")) == cli.SourceEnvironment {
				request.Service = "" // STEAD_SERVICE is set for other commands
			}
			if request.Role = transport.Role(args[0]); request.Role == pki.RoleIntermediate {
				return issueIntermediate(command, *dir, cmp.Or(out, *dir), request)
			}
			if request.Role, err = transport.ParseRole(args[0]); err != nil {
				return exit.AsUsage(err)
			}
			issued, err := pki.Issue(*dir, cmp.Or(out, *dir), request, time.Now())
			if err != nil {
				return err
			}
			command.PrintErrf("created a certificate for %s\n", request.Identity())
			command.Printf("--tls-cert %s --tls-key %s --tls-ca %s\n", issued.Cert, issued.Key, issued.CA)
			return nil
		},
	}
	command.Flags().StringArrayVar(&request.Hosts, "host", nil, "host `name` or IP address of the process, for clients that verify it, such as curl; can be repeated")
	command.Flags().StringVar(&request.Service, "service", "", "`name` of the service that a node belongs to; by default the cluster's first one")
	command.Flags().IntVar(&request.Days, "days", request.Days, "number of days that the certificate is valid")
	command.Flags().StringVar(&out, "out", "", "`directory` for the files (default --dir)")
	return command
}

func issueIntermediate(command *cobra.Command, dir, out string, request pki.Request) error {
	replaced, err := pki.AllowIntermediates(dir)
	if err != nil {
		return err
	}
	if replaced {
		command.PrintErrf("%s/%s permitted no intermediate and was issued again; first copy it to every process and person\n", dir, pki.CAName)
	}
	issued, err := pki.Issue(dir, out, request, time.Now())
	if err == nil {
		command.PrintErrf("created an intermediate for member %s\n", request.Name)
		command.PrintErrf("put %s and %s beside the certificate of member %s\n", issued.Cert, issued.Key, request.Name)
	}
	return err
}
