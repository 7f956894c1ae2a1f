package connection

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/user"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
	"github.com/stead-io/stead/cmd/stead/internal/cli/scope"
)

// consistencies are the values of --consistency.
var consistencies = []string{"stale", "default", "linearizable"}

// Flags are the flags of all commands that use the control API.
type Flags struct {
	Control     []string
	service     string
	actor       string
	consistency string
	Output      string
	outputFlag  *pflag.Flag
	key         string
	CheckChange uint64
	TLS         cli.TLSFlags
	tokenFile   string
	found       foundCluster
	Silent      *silentPeers // nil unless a command runs

	isClusterWide bool
}

// AddFlags adds the flags to a command and its subcommands.
func AddFlags(command *cobra.Command) *Flags {
	o := &Flags{}
	flags := command.PersistentFlags()
	cli.AddControlFlag(flags, &o.Control)
	flags.StringVar(&o.service, scope.Flag, "", "`name` of the service; by default the cluster's first one")
	flags.StringVar(&o.actor, "actor", "", "`name` under which the history shows your changes (default user@host)")
	flags.StringVar(&o.consistency, "consistency", "default", "how fresh reads are: stale, default or linearizable")
	flags.StringVar(&o.key, "idempotency-key", "", "`key` of this write; if you repeat it with the same key, it is applied only once")
	flags.Uint64Var(&o.CheckChange, "check-change", 0, "write only if this `change` is still the newest one; 0: always")
	flags.Lookup("idempotency-key").Hidden, flags.Lookup("check-change").Hidden = true, true // showConditions in package main reveals them
	flags.StringVarP(&o.Output, "output", "o", output.AsTable, "table or json")
	o.outputFlag = flags.Lookup("output")
	o.TLS.Add(flags)
	flags.StringVar(&o.tokenFile, "token-file", "", "`file` with your token; alternatively, set "+cli.TokenVariable+" to the token")
	cli.CompleteWords(command, "output", output.AsTable, output.AsJSON, output.AsKeys)
	cli.CompleteWords(command, "consistency", consistencies...)
	_ = command.RegisterFlagCompletionFunc(scope.Flag, o.completeService) // the flag exists
	return o
}

// DefaultActor returns user@host.
func DefaultActor() string {
	name := os.Getenv("USER")
	if current, err := user.Current(); name == "" && err == nil {
		name = current.Username
	}
	host, _ := os.Hostname()
	return strings.Map(printableASCII, name+"@"+host)
}

func printableASCII(r rune) rune {
	if r <= ' ' || r > '~' {
		return '_'
	}
	return r
}

// Run returns a RunE function that opens a client and calls do. If no member can be reached, its error says what to do.
func (o *Flags) Run(do func(*Session, []string) error) func(*cobra.Command, []string) error {
	return func(command *cobra.Command, args []string) error {
		if err := o.check(command); err != nil {
			return err
		}
		if err := o.FindCluster(command); err != nil {
			return err
		}
		if err := o.reach(command.Context(), command, false); err != nil {
			return err
		}
		defer o.found.close()
		o.Silent = newSilentPeers(command.ErrOrStderr())
		defer o.Silent.monitor.Close()
		c, err := o.connectSession(command)
		if err != nil {
			return exit.AsUsage(err)
		}
		defer c.Close()
		command.SetContext(o.conditions(command.Context()))
		s := NewSession(command, c, o.Output)
		s.Service, s.HasIdempotencyKey = o.Service(), o.key != ""
		if err := s.Out.CheckPrivate(); err != nil {
			return err
		}
		err = do(s, args)
		s.Record.end(err)
		if errors.Is(err, client.ErrUnreachable) {
			return o.unreachable(err)
		}
		return err
	}
}

// check returns an error for the first invalid flag.
func (o *Flags) check(command *cobra.Command) error {
	if o.Output == output.AsKeys && command.Annotations[output.AsKeys] == "" {
		return exit.Usage("--output keys is for commands that list keys")
	} else if o.Output != output.AsTable && o.Output != output.AsJSON && o.Output != output.AsKeys {
		return exit.Usage("--output is table or json, not %q", o.Output)
	}
	if !slices.Contains(consistencies, o.consistency) {
		return exit.Usage("--consistency is one of %s, not %q", strings.Join(consistencies, ", "), o.consistency)
	}
	if command.Flags().Changed("idempotency-key") && o.key == "" {
		return exit.Usage("--idempotency-key is empty")
	}
	if err := api.ValidateServiceName(o.Service()); err != nil && o.Service() != "" {
		return exit.Usage("--service: %w", err)
	}
	return nil
}

// conditions adds the options for reads and writes to a context.
func (o *Flags) conditions(ctx context.Context) context.Context {
	ctx = client.WithConsistency(ctx, o.consistency)
	if o.key != "" {
		ctx = client.WithIdempotencyKey(ctx, o.key)
	}
	if o.CheckChange != 0 {
		ctx = client.WithIfMatch(ctx, api.ChangeID(o.CheckChange))
	}
	return ctx
}

// connectSession returns the client of a command's session, whose responses tell package scope about the service.
func (o *Flags) connectSession(command *cobra.Command) (*client.Client, error) {
	if o.isClusterWide {
		return o.Connect(command, o.Control...)
	}
	config, err := o.clientConfig(command, o.service, o.Control)
	if err != nil {
		return nil, err
	}
	heard := &heardService{command: command, chosen: o.service}
	config.Send = heard.listen(config.Send)
	if heard.members, err = client.New(config); err != nil {
		return nil, err
	}
	scope.Remember(command, heard)
	return heard.members, nil
}

// Connect returns a client of control-plane members, for the service that the user has chosen.
func (o *Flags) Connect(command *cobra.Command, members ...string) (*client.Client, error) {
	return o.ConnectTo(command, o.Service(), members...)
}

// ConnectTo is Connect for the service with a name. An empty name means the first service.
func (o *Flags) ConnectTo(command *cobra.Command, service string, members ...string) (*client.Client, error) {
	config, err := o.clientConfig(command, service, members)
	if err != nil {
		return nil, err
	}
	return client.New(config)
}

func (o *Flags) clientConfig(command *cobra.Command, service string, members []string) (client.Config, error) {
	warnings := WarningsOf(command)
	security, err := o.Security(warnings)
	if err != nil {
		return client.Config{}, err
	}
	token, err := o.Token(warnings)
	if err != nil {
		return client.Config{}, err
	}
	config := client.Config{Members: members, Service: service, Security: security, Token: token, Actor: o.ActorName(), FailFast: true, Logger: warnings}
	if o.Silent != nil {
		config.Send = o.Silent.watchMembers(config)
	}
	return config, nil
}

// Security returns how the command connects to all processes of the cluster.
func (o *Flags) Security(logger *slog.Logger) (security transport.Security, err error) {
	if o.found.Gateway != nil {
		security.Dialer = o.found.Gateway
	}
	if security.TLS = o.found.TLS; security.TLS == nil {
		security.TLS, err = o.TLS.Load(logger)
	}
	return security, err
}

// ActorName returns the name under which the history shows the command's changes.
func (o *Flags) ActorName() string { return cmp.Or(o.actor, DefaultActor()) }

// WarningsOf returns a logger that prints warnings and errors on a command's stderr.
func WarningsOf(command *cobra.Command) *slog.Logger {
	return slog.New(slog.NewTextHandler(command.ErrOrStderr(), &slog.HandlerOptions{Level: slog.LevelWarn}))
}

// Token returns the operator's token, from a file or from the environment.
func (o *Flags) Token(logger *slog.Logger) (func() string, error) {
	inherited := os.Getenv(cli.TokenVariable)
	if o.tokenFile != "" || inherited == "" {
		return cli.ReadToken(o.tokenFile, logger)
	}
	if err := cli.CheckToken(inherited); err != nil {
		return nil, fmt.Errorf("%s: %w", cli.TokenVariable, err)
	}
	return func() string { return inherited }, nil
}

func (o *Flags) unreachable(err error) error {
	if errors.Is(err, client.ErrUntrusted) {
		return exit.WithAdvice(err, "use a certificate of the cluster's CA with --tls-cert, --tls-key and --tls-ca, or a token with --tls-ca")
	}
	next := "start one with `stead dev`, or set its address with --control or STEAD_CONTROL"
	if o.found.directory != nil || o.found.machine != nil {
		next = "run `stead setup apply`, which starts the members, or says what is wrong"
	}
	return exit.WithAdvice(fmt.Errorf("no control plane at %s: %w", strings.Join(o.Control, ", "), err), next)
}
