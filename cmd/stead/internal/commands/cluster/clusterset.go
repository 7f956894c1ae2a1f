package cluster

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/changes"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/commands/ring"
	"github.com/stead-io/stead/internal/commalist"
	"github.com/stead-io/stead/internal/routetable"
)

func clusterSetCommand(o *connection.Flags) *cobra.Command {
	var force, dryRun bool
	var trial trialFlags
	command := &cobra.Command{
		Use:   "set NAME=VALUE...",
		Short: "Change settings of the cluster",
		Long: `Change settings of the cluster. Each service has its own, except for the level:

  routes=ROUTE,...              which requests the service gets; routes= leaves it none; see "stead help routes"
  keys=RULE,...                 where a request has its key
  no-key=reject|any|new|sticky  what to do with requests without a key
  sessions=PLACE|off            route by the servers' own sessions, in mode none: cookie, header:NAME or location:/PREFIX/;
                                the key rules then apply only to ids from before, and keys= ends them
  replicas=N|auto               replicas of each slot, 1 to 3; auto: one for each node; nodes copy or delete slots
  min-in-sync=N|auto            in-sync replicas that a slot needs to accept writes; auto: 2 with three replicas
  on-last-copy=wait|recreate    what to do with a slot whose last copy is lost
  balance=count|load            what nodes get equal shares of; with load, the leader moves slots by itself
  direct=SIZE|off               size from which on bodies go directly between client and node, such as 8MiB
  disk-margin=on|off            whether a key with a program stops growing before a disk is full for the others
  cache=on|off                  whether any node can serve any key, in mode none; not the sidecar's --caches
  kind=KIND                     kind of service that new nodes must have, such as sqlite+memory; see "stead help kinds"
  level=N, hold or auto         the level rises by itself a day after an upgrade of all processes. N raises it at once; hold keeps it,
                                so that you can go back to the earlier release, until you set auto

service, state, slots and groups are fixed when the cluster is founded. While nodes hold slots, a change of keys, or of no-key
from sticky to another value, needs --force: requests would no longer find their state. To add rules after the others
needs no --force if no-key is reject. Turning sessions on needs none either, but a later change of it does.

--dry-run changes nothing. For replicas, it shows what nodes would copy and delete. For keys and no-key, it says whether
requests could have another key. With --file, it lists the requests in a file that would have another key, or none. Each
line of the file is a request, written like the arguments of stead explain, with options first:

  /tenants/acme/orders
  PUT /tenants/acme/orders/7?confirm=1
  -H 'X-Shard-Key: acme' GET /orders
  -H 'Content-Type: application/json' -d '{"user":{"id":7}}' POST /orders

Empty lines, and comments after #, are ignored.

Exit codes of --dry-run: 0 no key or replica changes, 1 some change, 2 error.`,
		Example: `  stead cluster set keys=header:X-Shard-Key,path:/kv/{key} --force
  stead cluster set keys=cookie:session,host:{key}.example.com,json:/user/id
  stead cluster set no-key=sticky
  stead cluster set sessions=header:Mcp-Session-Id
  stead cluster set --service assets routes=example.com/assets,static.example.com
  stead cluster set replicas=3
  stead cluster set balance=load
  stead cluster set direct=8MiB
  stead cluster set --dry-run --file requests.txt keys=path:/tenants/{key}/`,
		Args: cobra.MinimumNArgs(1),
		ValidArgs: []string{
			"routes=", "service=", "state=", "keys=", "no-key=", "sessions=", "slots=", "replicas=", "min-in-sync=", "on-last-copy=", "balance=", "direct=",
			"disk-margin=", "cache=", "kind=", "level=",
		},
	}
	set := o.Run(func(s *connection.Session, args []string) error {
		patch, err := parseSettings(args)
		if err != nil {
			return err
		}
		patch.Force = force
		changed, err := s.Client.SetCluster(s.Context(), patch)
		if err != nil {
			return err
		}
		if patch.Replicas != nil && !s.Out.JSON && isUnfinished(s, changed.Change) {
			changed.Note = strings.TrimSpace(fmt.Sprintf("%s\nto return to the earlier number: stead ring cancel %d", changed.Note, changed.Change))
		}
		return changes.Print(s, changed, changes.Outcome{Did: "set " + strings.Join(args, " "), MovesSlots: patch.Replicas != nil, LeftOn: changes.TheirDisks})
	})
	try := exit.Detailed(o.Run(func(s *connection.Session, args []string) error { return trySettings(s, args, trial) }))
	command.RunE = func(command *cobra.Command, args []string) error {
		switch {
		case dryRun:
			return try(command, args)
		case trial.file != "":
			return exit.Usage("--file is for --dry-run")
		default:
			return set(command, args)
		}
	}
	command.Flags().BoolVar(&force, "force", false, "change keys, no-key, sessions and kind even if requests no longer find their state")
	command.Flags().BoolVar(&dryRun, "dry-run", false, "change nothing; say which keys or replicas would change")
	command.Flags().StringVar(&trial.file, "file", "", "`file` with a request per line, for --dry-run; - for stdin")
	command.Flags().StringVar(&trial.cookie, "sticky-cookie", api.KeyCookie, "`name` of the proxies' sticky cookie, for --dry-run")
	return command
}

// parseSettings parses arguments NAME=VALUE.
func parseSettings(args []string) (patch api.SettingsPatch, err error) {
	seen := map[string]bool{}
	for _, arg := range args {
		name, value, found := strings.Cut(arg, "=")
		if !found || value == "" && name != "routes" && name != "keys" {
			return patch, exit.Usage("%q is not NAME=VALUE", arg)
		}
		if seen[name] {
			return patch, exit.Usage("%s is set twice", name)
		}
		seen[name] = true
		if err := setSetting(&patch, name, value); err != nil {
			return patch, err
		}
	}
	return patch, nil
}

func setSetting(patch *api.SettingsPatch, name, value string) (err error) {
	switch strings.ReplaceAll(name, "_", "-") { // the names in JSON are valid, too
	case "routes":
		patch.Routes, err = parseRoutes(value)
	case "service":
		patch.Service = &value
	case "state":
		patch.State = (*api.State)(&value)
	case "keys":
		patch.Keys, err = parseKeys(value)
	case "sessions":
		patch.Sessions = (*api.Sessions)(&value)
	case "no-key":
		patch.NoKey = (*api.NoKey)(&value)
	case "slots":
		if patch.SlotBits, err = cli.SlotBits(value); err != nil {
			return exit.Usage("slots: %w", err)
		}
	case "groups":
		groups, err := strconv.Atoi(value)
		if err != nil {
			return exit.Usage("groups: %q is not a number", value)
		}
		patch.Groups = new(api.Groups(groups))
	case "replicas":
		patch.Replicas, patch.AutoReplicas, err = numberUnlessAuto(name, value)
	case "min-in-sync":
		patch.MinInSync, patch.AutoMinInSync, err = numberUnlessAuto(name, value)
	case "on-last-copy":
		patch.OnLastCopy = (*api.OnLastCopy)(&value)
	case "balance":
		patch.Balance = (*api.Balance)(&value)
	case "direct":
		patch.Direct, err = directSize(value)
	case "disk-margin":
		patch.DiskMargin, err = onOrOff(name, value)
	case "cache":
		patch.Cache, err = onOrOff(name, value)
	case "caches":
		return exit.Usage("the setting is cache=on: %s", cli.CacheFlagsDiffer)
	case "kind":
		patch.Kind = (*api.Kind)(&value)
	case "level":
		if value == "hold" || value == "auto" {
			patch.HoldLevel = new(value == "hold")
		} else if patch.Level, err = number(name, value); err != nil {
			return exit.Usage("level is a number, hold or auto, not %q", value)
		}
	default:
		return exit.Usage("%q is none of routes, service, state, keys, no-key, sessions, slots, groups, replicas, min-in-sync, on-last-copy, balance, direct, disk-margin, cache, kind, level", name)
	}
	return err
}

// parseKeys returns an empty list for an empty text.
func parseKeys(text string) ([]string, error) {
	if text == "" {
		return []string{}, nil
	}
	keys := commalist.Split(text)
	if _, problem := api.ParseKeyRules(keys); problem != nil {
		return nil, exit.AsUsage(problem)
	}
	return keys, nil
}

// parseRoutes returns an empty list for an empty text.
func parseRoutes(text string) (*[]string, error) {
	if text == "" {
		return &[]string{}, nil
	}
	routes, problem := routetable.ParseAll(strings.Split(text, ","))
	if problem != nil {
		return nil, exit.AsUsage(problem)
	}
	return &routes, nil
}

func number(name, text string) (*int, error) {
	value, err := strconv.Atoi(text)
	if err != nil {
		return nil, exit.Usage("%s=%s is not a number", name, text)
	}
	return &value, nil
}

func numberUnlessAuto(name, text string) (value *int, isAuto bool, err error) {
	if text == cli.Auto {
		return nil, true, nil
	}
	value, err = number(name, text)
	return value, false, err
}

func onOrOff(name, text string) (*bool, error) {
	switch text {
	case "on", "true": // as in stead.toml
		return new(true), nil
	case "off", "false":
		return new(false), nil
	}
	return nil, exit.Usage("%s=%s is neither on nor off", name, text)
}

func formatOnOff(isOn bool) string {
	if isOn {
		return "on"
	}
	return "off"
}

// isUnfinished reports whether a change could still be cancelled. The number of replicas changes at once if there are too few nodes
// for more copies.
func isUnfinished(s *connection.Session, id api.ChangeID) bool {
	if id == 0 {
		return false
	}
	status := changes.StatusOf(s, id).Status
	return status == api.ChangePending || status == api.ChangeRunning
}

// tryReplicas shows what another number of replicas would do.
func tryReplicas(s *connection.Session, replicas int, f trialFlags) error {
	if f.file != "" {
		return exit.Usage("--file is for keys and no-key")
	}
	if replicas < 1 {
		return exit.Usage("replicas=%d is not between 1 and %d", replicas, api.ReplicasMax)
	}
	return ring.PlanReplicas(s, replicas)
}

// directSize parses the setting direct, a size or off.
func directSize(text string) (*int64, error) {
	if text == "off" {
		return new(int64), nil
	}
	size, err := humanize.ParseBytes(text)
	if err != nil || size > math.MaxInt64 {
		return nil, exit.Usage("direct=%s is neither a size such as 8MiB nor off", text)
	}
	bytes := int64(size)
	return &bytes, nil
}
