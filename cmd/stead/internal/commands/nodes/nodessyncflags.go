package nodes

import (
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
	"github.com/stead-io/stead/cmd/stead/internal/kubernetes"
	"github.com/stead-io/stead/cmd/stead/internal/nodesync"
	"github.com/stead-io/stead/cmd/stead/internal/nodesync/decide"
)

const (
	syncIntervalMin = 100 * time.Millisecond
	// syncReadingTime is how long a slow reading takes.
	syncReadingTime = 4 * time.Second
)

// syncFlags are the flags of stead nodes sync.
type syncFlags struct {
	set                               *pflag.FlagSet
	dns, dnsServer, service, file     string
	check, onDown                     string
	h2c, plain                        bool
	watch, dryRun, confirmLoss        bool
	interval, removeAfter, missingFor time.Duration
}

func (f *syncFlags) add(command *cobra.Command) {
	f.set = command.Flags()
	f.set.StringVar(&f.dns, "dns", "", "`name` of SRV records; or NAME:PORT, for its A and AAAA records")
	f.set.StringVar(&f.dnsServer, "dns-server", "", "`address` of the name server, such as Consul's (default: those of the system)")
	f.set.StringVar(&f.service, "kubernetes", "", "`service` in this pod's namespace; or SERVICE:PORT, with a port's name or its number at the pods")
	f.set.StringVar(&f.file, "file", "", "`file` with one [name] host:port in each line")
	f.set.StringVar(&f.check, "check", "", "health `check`: tcp, grpc, a path, or the JSON of a registration's check (default for new nodes: tcp)")
	f.set.StringVar(&f.onDown, "on-down", "", "wait or reset (default for new nodes: reset with --cache, otherwise wait)")
	f.set.BoolVar(&f.h2c, "h2c", false, "the servers speak HTTP/2 without an upgrade, as gRPC servers do")
	f.set.BoolVar(&f.plain, "plain-http", false, "the servers have no TLS, although the cluster has")
	f.set.DurationVar(&f.missingFor, "missing-for", 5*time.Minute, "`duration` for which DNS must lack a healthy server, before it counts as gone")
	f.set.DurationVar(&f.removeAfter, "remove-after", 10*time.Minute, "`duration` for which a node that is gone stays drained, and can get its slots back")
	f.set.BoolVar(&f.watch, "watch", false, "read the source again and again, until Ctrl-C")
	f.set.DurationVar(&f.interval, "interval", 2*time.Second, "`duration` between two readings of --watch")
	f.set.BoolVar(&f.dryRun, "dry-run", false, "print the steps, and change nothing")
	f.set.BoolVar(&f.confirmLoss, "confirm-loss", false, "drain and remove nodes even if more than half are gone; not with --watch")
	cli.GroupFlags(command,
		cli.FlagGroup{Title: "Flags for the source", Names: "dns dns-server missing-for kubernetes file"},
		cli.FlagGroup{Title: "Flags for the nodes", Names: "check on-down h2c plain-http remove-after"},
	)
	cli.CompleteWords(command, "on-down", string(api.OnDownWait), string(api.OnDownReset))
	cli.CompleteWords(command, "check", "tcp", "grpc")
}

// StaticFlags returns the flags of stead nodes sync that describe servers, and a function that checks their values.
func StaticFlags() (flags *pflag.FlagSet, validate func() error) {
	f := &syncFlags{}
	f.add(&cobra.Command{})
	flags = pflag.NewFlagSet("", pflag.ContinueOnError)
	for _, name := range []string{"check", "on-down", "h2c", "plain-http"} {
		flags.AddFlag(f.set.Lookup(name))
	}
	return flags, func() error {
		_, err := f.rules()
		return err
	}
}

func (f *syncFlags) rules() (rules decide.Rules, err error) {
	switch {
	case f.confirmLoss && f.watch:
		return rules, errors.New("--confirm-loss confirms one answer, so it does not go with --watch")
	case f.interval < syncIntervalMin:
		return rules, fmt.Errorf("--interval is at least %v", syncIntervalMin)
	case f.removeAfter < 0 || f.missingFor < 0:
		return rules, errors.New("--remove-after or --missing-for is negative")
	}
	rules = decide.Rules{OnDown: api.OnDown(f.onDown), H2C: f.h2c, Plain: f.plain, AllowsLoss: f.confirmLoss}
	rules.RemoveAfter, rules.MissingFor = f.removeAfter, f.missingFor
	rules.Check, err = parseCheck(f.check)
	if err != nil {
		return rules, fmt.Errorf("--check: %w", err)
	}
	sample := api.Registration{ID: "sample", Address: "sample:1", Lease: api.LeaseNone, Check: rules.Check, OnDown: rules.OnDown}
	if problem := sample.WithDefaults().Validate(); problem != nil {
		return rules, problem
	}
	return rules, nil
}

// turn returns the turn that a copy with --watch asks for, or nil. It outlasts two failed readings and a slow one.
func (f *syncFlags) turn() *api.SourceTurn {
	if !f.watch || f.dryRun {
		return nil
	}
	lasts := 3*min(f.interval, api.SourceTurnMax) + syncReadingTime
	return &api.SourceTurn{Copy: rand.Text(), For: api.Duration(min(lasts, api.SourceTurnMax))}
}

func parseCheck(text string) (*api.Check, error) {
	switch {
	case text == "":
		return nil, nil
	case text == "tcp", text == "grpc":
		return &api.Check{TCP: text == "tcp", GRPC: text == "grpc"}, nil
	case strings.HasPrefix(text, "/"):
		return &api.Check{HTTP: text}, nil
	case !strings.HasPrefix(text, "{"):
		return nil, fmt.Errorf(`%q is not tcp, grpc, a path such as /healthz, or JSON such as {"http":"/healthz","port":9000}`, api.Truncate(text))
	}
	var check api.Check
	if problem := api.DecodeStrict([]byte(text), &check); problem != nil {
		return nil, problem
	}
	if len(check.Headers) == 0 {
		check.Headers = nil // as the members show it
	}
	return &check, nil
}

func (f *syncFlags) openSource() (source nodesync.Source, closeSource func(), err error) {
	closeSource = func() {}
	switch all := f.dns + f.service + f.file; {
	case all == "" || all != f.dns && all != f.service && all != f.file:
		err = errors.New("exactly one of --dns, --kubernetes and --file is required")
	case f.dns != "":
		source, err = nodesync.NewDNS(f.dns, f.dnsServer)
	case f.dnsServer != "":
		err = errors.New("--dns-server is for --dns")
	case f.file != "":
		source, err = nodesync.NewFile(f.file)
	default:
		return openService(f.service)
	}
	if err != nil {
		return nil, nil, exit.AsUsage(err)
	}
	return source, closeSource, nil
}

func openService(name string) (nodesync.Source, func(), error) {
	service, err := nodesync.NewService(name)
	if err != nil {
		return nil, nil, exit.AsUsage(err)
	}
	service.API, err = kubernetes.OpenInPod()
	if err != nil {
		return nil, nil, exit.WithAdvice(err, "run the command in a pod whose service account may list endpointslices, as the chart's value sync.service does")
	}
	return service, service.API.Close, nil
}

// confirmation says what to type after a large loss. It leaves out --check, which can have a password: nodes keep their checks without it.
func (f *syncFlags) confirmation() string {
	words := []string{"stead", "nodes", "sync"}
	for _, name := range []string{"dns", "dns-server", "kubernetes", "file", "on-down", "h2c", "plain-http", "missing-for", "remove-after"} {
		if flag := f.set.Lookup(name); flag.Changed {
			words = append(words, "--"+name+"="+flag.Value.String())
		}
	}
	return "if they are really gone: " + output.ShellLine(append(words, "--confirm-loss"))
}
