package services

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/internal/nodeadvice"
	"github.com/stead-io/stead/internal/routetable"
)

const addLong = `Add a service. It takes the settings of a new cluster; --state and --slots are fixed from then on. The name has 1 to 32
lower-case letters, digits and inner dashes. The command returns when the proxies have the routes.

A route is HOST, HOST/PATH or /PATH, and a host can begin with "*.". The proxies do not strip the path. "stead help routes"
says which route wins, and "stead cluster set --service NAME routes=ROUTE,..." changes the routes later.

A stateless service has no keys. A request goes to a node that has few requests in progress for its weight, and to the next
one if that fails.

The cluster must be at level 18, which "stead cluster" shows.`

// addFlags are the flags of stead services add.
type addFlags struct {
	routes      []string
	isStateless bool
	state       cli.StateFlags
	keys        []string
	noKey       string
	slots       cli.SlotsFlag
}

func addCommand(o *connection.Flags) *cobra.Command {
	command := &cobra.Command{
		Use: "add NAME", Short: "Add a service", Long: addLong, Args: cobra.ExactArgs(1), ValidArgsFunction: cobra.NoFileCompletions,
		Example: `  stead services add notes --route notes.example.com --keys cookie:user
  stead services add uploads --route example.com/files --sessions location:/files/
  stead services add assets --route example.com/assets --stateless
  stead services add images --route example.com/images,img.example.com --cache`,
	}
	read := AddFlags(command)
	cli.GroupFlags(command,
		cli.FlagGroup{Title: "Flags for requests", Names: "route keys no-key sessions stateless cache"},
		cli.FlagGroup{Title: "Flags for state", Names: "state replicas min-in-sync on-last-copy slots groups"})
	command.RunE = o.Run(func(s *connection.Session, args []string) error {
		add, err := read(args[0])
		if err != nil {
			return err
		}
		added, err := s.Client.AddService(s.Context(), add)
		if api.CodeOf(err) == api.CodeNotFound {
			return exit.WithAdvice(fmt.Errorf("the members' version knows only one service: %w", err), "upgrade all members, proxies and nodes")
		}
		if err != nil {
			return err
		}
		return printChange(s, added, "added", firstNodeAdvice(o, added.Service))
	})
	return command
}

// AddFlags gives a command the flags of stead services add. It returns a function that reads them.
func AddFlags(command *cobra.Command) func(name string) (api.ServiceAdd, error) {
	f := &addFlags{slots: cli.SlotsFlag{Bits: api.SlotBitsDefault}}
	flags := command.Flags()
	flags.StringSliceVar(&f.routes, "route", nil, "`routes` whose requests the service gets: HOST, HOST/PATH or /PATH")
	flags.BoolVar(&f.isStateless, "stateless", false, "the service has no keys and no state, so any node can serve any request")
	f.state.Add(command)
	flags.StringSliceVar(&f.keys, "keys", api.KeysDefault, "key `rules`: where a request has its key, tried in order")
	flags.StringVar(&f.noKey, "no-key", string(api.NoKeyReject), "what to do with requests without a key: reject, any, new or sticky")
	flags.Var(&f.slots, "slots", "number of slots, a power of two from 256 to 65536; with --groups, by default the fewest that suffice")
	cli.OmitVariables(flags) // those of the members describe the first service
	cli.CompleteWords(command, "no-key", string(api.NoKeyReject), string(api.NoKeyAny), string(api.NoKeyNew), string(api.NoKeySticky))
	return func(name string) (api.ServiceAdd, error) { return f.read(command, name) }
}

// read returns the request. It has only the flags that were given, because the defaults depend on each other.
func (f *addFlags) read(command *cobra.Command, name string) (api.ServiceAdd, error) {
	add, err := f.state.Read(command)
	if err != nil {
		return add, err
	}
	add.Name, add.Stateless = name, f.isStateless
	given := command.Flags().Changed
	if given("keys") {
		add.Keys = f.keys
	}
	if given("no-key") {
		add.NoKey = api.NoKey(f.noKey)
	}
	if given("slots") {
		add.SlotBits = f.slots.Bits
	}
	if given("keys") && len(f.keys) == 0 && !f.isStateless {
		return add, exit.Usage("--keys needs a rule; for a service without keys, use --stateless")
	}
	var problem *api.Problem
	if add.Routes, problem = routetable.ParseAll(f.routes); problem == nil {
		problem = api.ValidateAddedName(name)
	}
	if problem == nil {
		_, problem = add.Settings()
	}
	if problem != nil {
		return add, exit.AsUsage(problem)
	}
	return add, nil
}

// firstNodeAdvice says how a new service gets its first node, and its routes if it has none.
func firstNodeAdvice(o *connection.Flags, service api.Service) string {
	advice := "start its nodes or sidecars with --service " + service.Name
	if service.State == api.StateNone {
		advice = fmt.Sprintf("give it servers: stead nodes sync --service %s --file servers.txt --check /", service.Name)
		if member, err := client.BaseURL(o.Control[0], "http"); err == nil && o.TLS.Scheme() == "http" {
			advice = "register your server: " + nodeadvice.RegisterStatic(member+api.ServicesPrefix+service.Name, nodeadvice.Example, "/")
		}
	}
	if len(service.Routes) == 0 {
		advice += fmt.Sprintf("\n       and give it routes: stead cluster set --service %s routes=HOST", service.Name)
	}
	return advice
}
