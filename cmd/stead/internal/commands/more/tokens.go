package more

import (
	"cmp"
	"strings"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
)

const tokensLong = `A token lets an application, such as a sign-up form, use a part of the control API without a certificate. The cluster keeps only
its digest. These commands do not know the tokens in the members' --token-file.`

var tokenColumns = []string{"NAME", "ROLE", "PREFIX", "VARIABLES", "PROGRAMS", "EXPIRES", "CREATED", "BY"}

func tokensCommand() *cobra.Command {
	command := &cobra.Command{Use: "tokens", Short: "List, create and revoke tokens for applications that manage tenants", Long: tokensLong, Args: cobra.NoArgs}
	o := connection.AddFlags(command)
	o.List(command, tokenColumns, listTokens)
	command.AddCommand(tokensCreateCommand(o), tokensRevokeCommand(o))
	return command
}

func listTokens(s *connection.Session, _ []string) error {
	list, err := s.Client.Tokens(s.Context())
	if err != nil {
		return err
	}
	return s.Out.Print(list, func(t *output.Table) {
		t.Header = tokenColumns
		for _, token := range list.Tokens {
			expires := cmp.Or(output.Time(token.Expires), "never")
			if token.IsExpired {
				expires += " (expired)"
			}
			variables, programs := strings.Join(token.Variables, ","), strings.Join(token.Programs, ",")
			t.Add(token.Name, token.Role, output.PrintableKey(cmp.Or(token.Prefix, "-")), cmp.Or(variables, "-"), cmp.Or(programs, "-"),
				expires, output.Time(token.Created), token.CreatedBy)
		}
	})
}

func tokensRevokeCommand(o *connection.Flags) *cobra.Command {
	return &cobra.Command{
		Use: "revoke NAME", Short: "Revoke a token, so that no further request passes with it", Example: "  stead tokens revoke sign-up", Args: cobra.ExactArgs(1),
		RunE: o.Run(func(s *connection.Session, args []string) error {
			revoked, err := s.Client.RevokeToken(s.Context(), args[0])
			if err != nil {
				return err
			}
			return s.Out.Print(revoked, func(t *output.Table) { t.Add("revoked", args[0]) })
		}),
	}
}
