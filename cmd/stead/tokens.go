package main

import (
	"cmp"
	"strings"

	"github.com/spf13/cobra"
)

const tokensLong = `A token lets an application, such as a sign-up form, use a part of the control API without a certificate. The cluster keeps only
its digest. These commands do not know the tokens in the members' --token-file.`

var tokenColumns = []string{"NAME", "ROLE", "PREFIX", "VARIABLES", "PROGRAMS", "EXPIRES", "CREATED", "BY"}

func tokensCommand() *cobra.Command {
	command := &cobra.Command{Use: "tokens", Short: "List, create and revoke tokens for applications that manage tenants", Long: tokensLong, Args: cobra.NoArgs}
	o := newOperator(command)
	o.list(command, tokenColumns, listTokens)
	command.AddCommand(tokensCreateCommand(o), tokensRevokeCommand(o))
	return command
}

func listTokens(s *clientCommand, _ []string) error {
	list, err := s.Client.Tokens(s.Context())
	if err != nil {
		return err
	}
	return s.out.print(list, func(t *table) {
		t.header = tokenColumns
		for _, token := range list.Tokens {
			expires := cmp.Or(formatTime(token.Expires), "never")
			if token.IsExpired {
				expires += " (expired)"
			}
			variables, programs := strings.Join(token.Variables, ","), strings.Join(token.Programs, ",")
			t.add(token.Name, token.Role, printableKey(cmp.Or(token.Prefix, "-")), cmp.Or(variables, "-"), cmp.Or(programs, "-"),
				expires, formatTime(token.Created), token.CreatedBy)
		}
	})
}

func tokensRevokeCommand(o *clientFlags) *cobra.Command {
	return &cobra.Command{
		Use: "revoke NAME", Short: "Revoke a token, so that no further request passes with it", Example: "  stead tokens revoke sign-up", Args: cobra.ExactArgs(1),
		RunE: o.run(func(s *clientCommand, args []string) error {
			revoked, err := s.Client.RevokeToken(s.Context(), args[0])
			if err != nil {
				return err
			}
			return s.out.print(revoked, func(t *table) { t.add("revoked", args[0]) })
		}),
	}
}
