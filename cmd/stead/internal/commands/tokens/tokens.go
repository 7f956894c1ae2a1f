// Package tokens has stead tokens.
package tokens

import (
	"cmp"
	"strings"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
)

const tokensLong = `A token lets an application, such as a sign-up form, use a part of the control API without a certificate. The cluster keeps only
its digest. These commands do not know the tokens in the members' --token-file, which you can use beside them.

A token with the role tenants can use these routes. Members refuse all others with 403. Nodes and the proxies' admin ports accept
no tokens.

  POST /v1/keys/create                                         only with the variables and programs that the token lists
  POST /v1/keys/suspend, /v1/keys/resume, /v1/keys/delete      it cannot resume all keys at once
  POST /v1/keys/limits                                         it cannot change the default limits
  POST /v1/domains/add, /v1/domains/remove                     without the fields force, skip_dns_check and api
  GET  /v1/keys, /v1/keys/show                                 without files, alarms, variables and output
  GET  /v1/keys/limits, /v1/keys/suspended, /v1/keys/usage
  GET  /v1/domains, /v1/whoami

The history records the token's name for each change, and idempotency keys are kept separately for each name. Commands that connect to
nodes still need an operator's certificate. Members accept connections without a certificate only once the cluster has had a token.

On a host from "stead domains add --api", the proxies refuse plain HTTP with 403, unless a trusted gateway says that its client uses
HTTPS. They refuse another route with 404, a missing token with 401, If-Match with 400, a body above 128 KiB with 413, and more than 64
requests at once with 503. Responses have no progress events. To remove the host, run "stead domains remove", or set api-host = "" in
stead.toml.`

const tokensRevokeLong = `Revoke a token. Once the command has returned, no member accepts a further request with it. A request that was accepted earlier runs
to its end.

The leader confirms each request of a token with a majority of the members, so that none misses a revocation. A member that cannot reach
the majority therefore responds with 503, even to reads. After "stead control recover", check "stead tokens list": the member that has
survived may have missed a revocation. A restore or rebuild never takes tokens from a snapshot, because they may have been revoked since.`

var tokenColumns = []string{"NAME", "ROLE", "PREFIX", "VARIABLES", "PROGRAMS", "EXPIRES", "CREATED", "BY"}

// Command returns stead tokens.
func Command() *cobra.Command {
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
		Use: "revoke NAME", Short: "Revoke a token, so that no further request passes with it", Long: tokensRevokeLong,
		Example: "  stead tokens revoke sign-up", Args: cobra.ExactArgs(1),
		RunE: o.Run(func(s *connection.Session, args []string) error {
			revoked, err := s.Client.RevokeToken(s.Context(), args[0])
			if err != nil {
				return err
			}
			return s.Out.Print(revoked, func(t *output.Table) { t.Add("revoked", args[0]) })
		}),
	}
}
