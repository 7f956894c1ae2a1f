package tokens

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
	"github.com/stead-io/stead/cmd/stead/internal/moment"
	"github.com/stead-io/stead/internal/secrets"
	"github.com/stead-io/stead/internal/tokens"
)

const tokensCreateLong = `Create a token, and print it. It is printed only this once.

The role tenants can create, suspend, resume, limit and delete keys, manage their hosts, and read their state and usage. It cannot read
files, variables or logs, and cannot copy, restore, erase, deploy or run code. For a new key it can set only the variables and programs
that you list here. It creates keys with "stead keys create", or with POST /v1/keys/create. You cannot change a token: create a new one,
switch your application to it, and revoke the old one.

When the token adds a host, it must name the host's key. It cannot add:

  - a host that belongs to another key, that a key rule gives to another key, or a name below a host from such a rule
  - a host that was added without a key, or that a wildcard without a key covers, unless a key rule gives that host to this key
  - the domain of a key rule, such as example.com with host:{key}.example.com, or a name in the members' DNS zone
  - the target of a redirect, unless the redirect belongs to this key
  - a wildcard, or a redirect to a host of another key
  - with no-key=any or sticky, a host that no key rule covers`

// tokensCreateFlags are the flags of stead tokens create.
type tokensCreateFlags struct {
	token           api.Token
	prefix, expires string
}

// createdToken is what stead tokens create prints as JSON.
type createdToken struct {
	api.Token
	Secret string `json:"token"`
}

func tokensCreateCommand(o *connection.Flags) *cobra.Command {
	f := &tokensCreateFlags{}
	command := &cobra.Command{
		Use: "create NAME --role tenants", Short: "Create a token, and print it once", Long: tokensCreateLong, Args: cobra.ExactArgs(1), RunE: o.Run(f.run),
		Example: "  stead tokens create sign-up --role tenants\n  stead tokens create trials --role tenants --prefix trial- --variable TITLE --program wiki --expires 90d",
	}
	flags := command.Flags()
	flags.StringVar(&f.token.Role, "role", "", "what the token can do: tenants")
	flags.StringVar(&f.prefix, "prefix", "", "the token can use and see only the keys that begin with this `text`")
	flags.StringSliceVar(&f.token.Variables, "variable", nil, "`names` of the variables that it can set for a new key")
	flags.StringSliceVar(&f.token.Programs, "program", nil, "`names` of the programs that it can choose for a new key")
	flags.StringVar(&f.expires, "expires", "", "`time` at which it ends: a last day in UTC such as 2030-06-30, a time with its zone, or a duration such as 90d")
	cli.CompleteWords(command, "role", string(transport.RoleTenants))
	return command
}

func (f *tokensCreateFlags) run(s *connection.Session, args []string) error {
	if s.HasIdempotencyKey {
		return exit.Usage("--idempotency-key has no use here: each run makes another secret")
	}
	if err := f.complete(s.Command, args[0]); err != nil {
		return err
	}
	secret := tokens.Secret(secrets.New())
	creation := api.TokenCreation{Token: f.token, Digest: tokens.Digest(secret)}
	if problem := tokens.Validate(creation); problem != nil {
		return exit.Usage("%s: %s", problem.Field, problem.Detail)
	}
	if _, err := s.Client.CreateToken(s.Context(), creation); err != nil {
		return err
	}
	warnOfUnknownPrograms(s, f.token.Programs)
	if s.Out.JSON {
		return output.WriteJSON(s.Out.Stdout(), createdToken{f.token, secret})
	}
	s.Out.Say("created token %s; keep it now, because it cannot be shown again", f.token.Name)
	_, err := fmt.Fprintln(s.Out.Stdout(), secret)
	return err
}

// warnOfUnknownPrograms only warns: a program may be deployed later.
func warnOfUnknownPrograms(s *connection.Session, names []string) {
	if len(names) == 0 {
		return
	}
	programs, err := s.Client.Programs(s.Context())
	if err != nil { // the token exists, and must be printed
		return
	}
	for _, name := range names {
		if _, problem := programs.Program(name); problem != nil {
			s.Out.Say("warning: there is no program %s yet", name)
		}
	}
}

// complete fills in the token. A flag that is empty, perhaps from a variable of the shell, must not give a token without that limit.
func (f *tokensCreateFlags) complete(command *cobra.Command, name string) (err error) {
	if f.token.Role == "" {
		return exit.Usage("say what the token can do: --role %s", transport.RoleTenants)
	}
	if command.Flags().Changed("prefix") && f.prefix == "" {
		return exit.Usage("--prefix is empty; for all keys, leave it out")
	}
	f.token.Name, f.token.Prefix = name, api.EncodeKey([]byte(f.prefix))
	if !command.Flags().Changed("expires") {
		return nil
	}
	if f.token.Expires, err = moment.ParseEnd(f.expires, time.Now()); err != nil {
		return exit.Usage("--expires: %v", err)
	}
	return nil
}
