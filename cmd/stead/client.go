package main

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
)

// defaultControl is the default address of a control plane on this machine.
const defaultControl = "127.0.0.1:7400"

// consistencies are the values of --consistency.
var consistencies = []string{"stale", "default", "linearizable"}

// clientFlags are the flags of all commands that use the control API.
type clientFlags struct {
	control     []string
	actor       string
	consistency string
	output      string
	outputFlag  *pflag.Flag
	key         string
	checkChange uint64
	tls         tlsFlags
	tokenFile   string
	found       foundCluster
	silent      *silentPeers // nil unless a command runs
}

// newOperator adds the flags to a command and its subcommands.
func newOperator(command *cobra.Command) *clientFlags {
	o := &clientFlags{}
	flags := command.PersistentFlags()
	addControlFlag(flags, &o.control)
	flags.StringVar(&o.actor, "actor", "", "`name` under which the history shows your changes (default user@host)")
	flags.StringVar(&o.consistency, "consistency", "default", "how fresh reads are: stale, default or linearizable")
	flags.StringVar(&o.key, "idempotency-key", "", "`key` of this write; if you repeat it with the same key, it is applied only once")
	flags.Uint64Var(&o.checkChange, "check-change", 0, "write only if this `change` is still the newest one; 0: always")
	flags.Lookup("idempotency-key").Hidden, flags.Lookup("check-change").Hidden = true, true // see showConditions
	flags.StringVarP(&o.output, "output", "o", outputTable, "table or json")
	o.outputFlag = flags.Lookup("output")
	o.tls.add(flags)
	flags.StringVar(&o.tokenFile, "token-file", "", "`file` with your token; alternatively, set "+tokenVariable+" to the token")
	completeWords(command, "output", outputTable, outputJSON, outputKeys)
	completeWords(command, "consistency", consistencies...)
	return o
}

func addControlFlag(flags *pflag.FlagSet, control *[]string) {
	flags.StringSliceVar(control, "control", []string{defaultControl}, "`addresses` of control-plane members, separated by commas")
}

// defaultActor returns user@host.
func defaultActor() string {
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

// run returns a RunE function that opens a client and calls do. If no member can be reached, its error says what to do.
func (o *clientFlags) run(do func(*clientCommand, []string) error) func(*cobra.Command, []string) error {
	return func(command *cobra.Command, args []string) error {
		if o.output == outputKeys && command.Annotations[outputKeys] == "" {
			return usage("--output keys is for commands that list keys")
		} else if o.output != outputTable && o.output != outputJSON && o.output != outputKeys {
			return usage("--output is table or json, not %q", o.output)
		}
		if !slices.Contains(consistencies, o.consistency) {
			return usage("--consistency is one of %s, not %q", strings.Join(consistencies, ", "), o.consistency)
		}
		if command.Flags().Changed("idempotency-key") && o.key == "" {
			return usage("--idempotency-key is empty")
		}
		if err := o.findCluster(command); err != nil {
			return err
		}
		if err := o.reach(command.Context(), command, false); err != nil {
			return err
		}
		defer o.found.close()
		o.silent = newSilentPeers(command.ErrOrStderr())
		defer o.silent.monitor.Close()
		c, err := o.connect(command, o.control...)
		if err != nil {
			return usageError{err}
		}
		defer c.Close()
		command.SetContext(o.conditions(command.Context()))
		s := newSession(command, c, o.output)
		s.hasIdempotencyKey = o.key != ""
		err = do(s, args)
		s.record.end(err)
		if errors.Is(err, client.ErrUnreachable) {
			return o.unreachable(err)
		}
		return err
	}
}

// conditions adds the options for reads and writes to a context.
func (o *clientFlags) conditions(ctx context.Context) context.Context {
	ctx = client.WithConsistency(ctx, o.consistency)
	if o.key != "" {
		ctx = client.WithIdempotencyKey(ctx, o.key)
	}
	if o.checkChange != 0 {
		ctx = client.WithIfMatch(ctx, api.ChangeID(o.checkChange))
	}
	return ctx
}

// connect returns a client of control-plane members.
func (o *clientFlags) connect(command *cobra.Command, members ...string) (*client.Client, error) {
	warnings := warningsOf(command)
	security, err := o.security(warnings)
	if err != nil {
		return nil, err
	}
	token, err := o.token(warnings)
	if err != nil {
		return nil, err
	}
	config := client.Config{Members: members, Security: security, Token: token, Actor: o.actorName(), FailFast: true, Logger: warnings}
	if o.silent != nil {
		config.Send = o.silent.watchMembers(config)
	}
	return client.New(config)
}

// security returns how the command connects to all processes of the cluster.
func (o *clientFlags) security(logger *slog.Logger) (security transport.Security, err error) {
	if o.found.Gateway != nil {
		security.Dialer = o.found.Gateway
	}
	if security.TLS = o.found.TLS; security.TLS == nil {
		security.TLS, err = o.tls.load(logger)
	}
	return security, err
}

func (o *clientFlags) actorName() string { return cmp.Or(o.actor, defaultActor()) }

func warningsOf(command *cobra.Command) *slog.Logger {
	return slog.New(slog.NewTextHandler(command.ErrOrStderr(), &slog.HandlerOptions{Level: slog.LevelWarn}))
}

// token returns the operator's token, from a file or from the environment.
func (o *clientFlags) token(logger *slog.Logger) (func() string, error) {
	inherited := os.Getenv(tokenVariable)
	if o.tokenFile != "" || inherited == "" {
		return readToken(o.tokenFile, logger)
	}
	if err := checkToken(inherited); err != nil {
		return nil, fmt.Errorf("%s: %w", tokenVariable, err)
	}
	return func() string { return inherited }, nil
}

func (o *clientFlags) unreachable(err error) error {
	if errors.Is(err, client.ErrUntrusted) {
		return advisedError{err, "use a certificate of the cluster's CA with --tls-cert, --tls-key and --tls-ca, or a token with --tls-ca"}
	}
	next := "start one with `stead dev`, or set its address with --control or STEAD_CONTROL"
	if o.found.directory != nil || o.found.machine != nil {
		next = "run `stead setup apply`, which starts the members, or says what is wrong"
	}
	return advisedError{fmt.Errorf("no control plane at %s: %w", strings.Join(o.control, ", "), err), next}
}
