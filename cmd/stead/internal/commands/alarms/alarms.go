// Package alarms has stead alarms.
package alarms

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/cmd/stead/internal/alarms"
	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
	"github.com/stead-io/stead/internal/slotclient"
)

const alarmsLong = `Show the alarms of all keys: requests that the service gets later. Without flags, there is a summary, and the alarms that
need attention:

  dead     the service has failed all attempts. They stay until you replay or delete them
  late     due for more than 10 s. Of each key, only the first one is listed
  failing  an attempt has failed, and there will be another one

With --status paused, there are the keys with paused alarms, each with the first one.

The command asks all nodes. If some do not respond, it names them, and the exit code is 1.`

// alarmFlags are the flags of the commands about alarms.
type alarmFlags struct {
	connection *connection.Flags
	hex        bool
	status     string
	key        string
	limit      int
}

var alarmColumns = []string{"STATUS", "KEY", "NAME", "DUE", "FAILED", "NODE", "ERROR"}

// alarmStatuses are the values of --status.
var alarmStatuses = []string{"dead", "late", "failing", "paused", "all"}

// Command returns stead alarms.
func Command() *cobra.Command {
	command := &cobra.Command{
		Use:   "alarms",
		Short: "List requests that the service gets later; replay, delete or pause them",
		Long:  alarmsLong,
		Example: `  stead alarms
  stead alarms --status dead --sort name
  stead alarms --key acme`,
		Args: cobra.NoArgs,
	}
	f := &alarmFlags{connection: connection.AddFlags(command)}
	f.connection.List(command, alarmColumns, func(s *connection.Session, _ []string) error { return f.show(s) })
	flags := command.Flags()
	flags.StringVar(&f.status, "status", "", "list the alarms of a status: "+strings.Join(alarmStatuses, ", "))
	flags.StringVar(&f.key, "key", "", "list all alarms of a `key`")
	flags.IntVar(&f.limit, "limit", 100, "list at most this number of alarms")
	command.PersistentFlags().BoolVar(&f.hex, "hex", false, "the key is in hex")
	f.connection.ListsKeys(command)
	cli.CompleteWords(command, "status", alarmStatuses...)
	command.AddCommand(
		&cobra.Command{
			Use: "show KEY NAME", Short: "Show one alarm with its request", Args: cobra.ExactArgs(2),
			ValidArgsFunction: f.completeAlarm(2), RunE: f.runWithNodes(f.showOne),
		},
		f.changeCommand("replay", "Send alarms again at once, with all of their attempts", replayLong),
		f.changeCommand("delete", "Delete alarms that the service no longer needs", deleteLong),
		f.pauseCommand("pause", "Send no alarms to the service until you resume them", pauseLong),
		f.pauseCommand("resume", "Send alarms again that were paused", resumeLong),
	)
	return command
}

// runWithNodes is run, for commands that send requests to nodes.
func (f *alarmFlags) runWithNodes(do func(*connection.Session, alarms.Client, []string) error) func(*cobra.Command, []string) error {
	return f.connection.Run(func(s *connection.Session, args []string) error {
		return withNodes(f.connection, s, func(nodes alarms.Client) error { return do(s, nodes, args) })
	})
}

func withNodes(o *connection.Flags, s *connection.Session, do func(alarms.Client) error) error {
	config, closeResolver, err := o.NodesConfig(s)
	if err != nil {
		return err
	}
	defer closeResolver()
	view, err := s.Client.Ring(s.Context())
	if err != nil {
		return err
	}
	if view.Settings.State == api.StateNone {
		return fmt.Errorf("this cluster has no alarms: its slots move without their state (state %s)", api.StateNone)
	}
	nodes := slotclient.New(config, view)
	defer nodes.Close()
	return do(alarms.Client{Nodes: nodes})
}

// VisitKeys calls visit with the encoded key of each alarm in the cluster.
func VisitKeys(o *connection.Flags, s *connection.Session, visit func(encoded string)) error {
	return withNodes(o, s, func(nodes alarms.Client) error {
		list, err := nodes.List(s.Context(), "", math.MaxInt32)
		for _, alarm := range list.Alarms {
			visit(alarm.Key)
		}
		return cmp.Or(err, explainSilent(s.Out, list.Silent, "their alarms are not known"))
	})
}

// keyOf returns the key that an argument means.
func (f *alarmFlags) keyOf(text string) ([]byte, error) {
	key, err := cli.ParseKey(text, f.hex)
	if err != nil {
		return nil, err
	}
	if len(key) == 0 || len(key) > api.KeyLengthMax {
		return nil, exit.Usage("a key has 1 to %d bytes", api.KeyLengthMax)
	}
	return key, nil
}

// show lists alarms as the flags say.
func (f *alarmFlags) show(s *connection.Session) error {
	flags := s.Command.Flags()
	hasStatus, hasKey := flags.Changed("status"), flags.Changed("key") // empty values are mistakes, such as of a script
	switch {
	case hasStatus && !slices.Contains(alarmStatuses, f.status):
		return exit.Usage("--status is one of %s, not %q", strings.Join(alarmStatuses, ", "), f.status)
	case hasStatus && hasKey:
		return exit.Usage("give either --status or --key")
	case f.limit < 1:
		return exit.Usage("--limit is at least 1, not %d", f.limit)
	case s.Out.OnlyKeys && hasKey:
		return exit.Usage("give either --key or --output keys")
	case s.Out.OnlyKeys && !flags.Changed("limit"):
		f.limit = math.MaxInt32
	}
	return withNodes(f.connection, s, func(nodes alarms.Client) error {
		if hasKey {
			return f.showKey(s, nodes)
		}
		status := api.AlarmStatus(f.status)
		switch f.status {
		case "":
			status = alarms.Attention
		case "all":
			status = ""
		}
		list, err := nodes.List(s.Context(), status, f.limit)
		if err != nil {
			return err
		}
		if err := f.printAlarms(s, list); err != nil {
			return err
		}
		return explainSilent(s.Out, list.Silent, "their alarms are missing here")
	})
}

func (f *alarmFlags) showKey(s *connection.Session, nodes alarms.Client) error {
	key, err := f.keyOf(f.key)
	if err != nil {
		return err
	}
	found, err := nodes.OfKey(s.Context(), key)
	if err != nil {
		return err
	}
	if len(found) == 0 && !s.Out.JSON {
		s.Out.Say("the key has no alarms")
		return nil
	}
	return s.Out.Print(api.Alarms{Alarms: append([]api.Alarm{}, found...)}, alarmTable(found))
}

func (f *alarmFlags) showOne(s *connection.Session, nodes alarms.Client, args []string) error {
	key, err := f.keyOf(args[0])
	if err != nil {
		return err
	}
	found, err := nodes.OfKey(s.Context(), key)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(found, func(alarm api.Alarm) bool { return alarm.Name == args[1] })
	if i < 0 {
		return exit.WithAdvice(fmt.Errorf("the key has no alarm %q", args[1]), "list its alarms: "+ListAdvice(key))
	}
	alarm := found[i]
	return s.Out.Print(alarm, func(t *output.Table) {
		t.Add("status", alarm.Status)
		t.Add("due", output.Time(alarm.At))
		if alarm.Repeats() {
			t.Add("repeats", DescribeRepetition(alarm))
		}
		t.Add("attempts", fmt.Sprintf("%d of %d have failed", alarm.Failures, alarm.Attempts))
		t.Add("error", alarm.Error)
		t.Add("node", alarm.Node)
		t.Add("request", alarm.Method+" "+alarm.Path)
		for _, name := range slices.Sorted(maps.Keys(alarm.Headers)) {
			t.Add("header", name+": "+alarm.Headers[name])
		}
		t.Add("body", fmt.Sprintf("%q", alarm.Content()))
	})
}

// completeAlarm returns a function that completes a key, then the name of an alarm, with those that need attention.
func (f *alarmFlags) completeAlarm(arguments int) cobra.CompletionFunc {
	return func(command *cobra.Command, args []string, word string) ([]string, cobra.ShellCompDirective) {
		return f.connection.Complete(arguments, func(ctx context.Context, c *client.Client) (words []string) {
			summary, _ := c.Alarms(ctx) // without a response there are no words
			for _, alarm := range summary.Examples {
				key := output.PrintableKey(alarm.Key)
				switch {
				case len(args) == 0:
					words = append(words, fmt.Sprintf("%s\t%s: %s", key, alarm.Status, alarm.Name))
				case args[0] == key:
					words = append(words, fmt.Sprintf("%s\t%s", alarm.Name, alarm.Status))
				}
			}
			return words
		})(command, args, word)
	}
}
