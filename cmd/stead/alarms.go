package main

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
	connection *clientFlags
	hex        bool
	status     string
	key        string
	limit      int
}

var alarmColumns = []string{"STATUS", "KEY", "NAME", "DUE", "FAILED", "NODE", "ERROR"}

// alarmStatuses are the values of --status.
var alarmStatuses = []string{"dead", "late", "failing", "paused", "all"}

func alarmsCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "alarms",
		Short: "List requests that the service gets later; replay, delete or pause them",
		Long:  alarmsLong,
		Example: `  stead alarms
  stead alarms --status dead --sort name
  stead alarms --key acme`,
		Args: cobra.NoArgs,
	}
	f := &alarmFlags{connection: newOperator(command)}
	f.connection.list(command, alarmColumns, func(s *clientCommand, _ []string) error { return f.show(s) })
	flags := command.Flags()
	flags.StringVar(&f.status, "status", "", "list the alarms of a status: "+strings.Join(alarmStatuses, ", "))
	flags.StringVar(&f.key, "key", "", "list all alarms of a `key`")
	flags.IntVar(&f.limit, "limit", 100, "list at most this number of alarms")
	command.PersistentFlags().BoolVar(&f.hex, "hex", false, "the key is in hex")
	f.connection.listsKeys(command)
	completeWords(command, "status", alarmStatuses...)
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
func (f *alarmFlags) runWithNodes(do func(*clientCommand, alarms.Client, []string) error) func(*cobra.Command, []string) error {
	return f.connection.run(func(s *clientCommand, args []string) error {
		return withNodes(f.connection, s, func(nodes alarms.Client) error { return do(s, nodes, args) })
	})
}

func withNodes(o *clientFlags, s *clientCommand, do func(alarms.Client) error) error {
	config, closeResolver, err := o.nodesConfig(s)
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

// keyOf returns the key that an argument means.
func (f *alarmFlags) keyOf(text string) ([]byte, error) {
	key, err := parseKey(text, f.hex)
	if err != nil {
		return nil, err
	}
	if len(key) == 0 || len(key) > api.KeyLengthMax {
		return nil, usage("a key has 1 to %d bytes", api.KeyLengthMax)
	}
	return key, nil
}

// show lists alarms as the flags say.
func (f *alarmFlags) show(s *clientCommand) error {
	flags := s.command.Flags()
	hasStatus, hasKey := flags.Changed("status"), flags.Changed("key") // empty values are mistakes, such as of a script
	switch {
	case hasStatus && !slices.Contains(alarmStatuses, f.status):
		return usage("--status is one of %s, not %q", strings.Join(alarmStatuses, ", "), f.status)
	case hasStatus && hasKey:
		return usage("give either --status or --key")
	case f.limit < 1:
		return usage("--limit is at least 1, not %d", f.limit)
	case s.out.onlyKeys && hasKey:
		return usage("give either --key or --output keys")
	case s.out.onlyKeys && !flags.Changed("limit"):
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
		return explainSilent(s.out, list.Silent, "their alarms are missing here")
	})
}

func (f *alarmFlags) showKey(s *clientCommand, nodes alarms.Client) error {
	key, err := f.keyOf(f.key)
	if err != nil {
		return err
	}
	found, err := nodes.OfKey(s.Context(), key)
	if err != nil {
		return err
	}
	if len(found) == 0 && !s.out.json {
		s.out.say("the key has no alarms")
		return nil
	}
	return s.out.print(api.Alarms{Alarms: append([]api.Alarm{}, found...)}, alarmTable(found))
}

// printAlarms prints a list, after the summary if the list is of those that need attention.
func (f *alarmFlags) printAlarms(s *clientCommand, list alarms.List) error {
	if s.out.json {
		return writeJSON(s.out.stdout(), list)
	}
	if f.status == "" && !s.out.onlyKeys {
		if err := alarmSummary(list.Counts).write(s.out.stdout()); err != nil || len(list.Alarms) == 0 {
			return err
		}
		fmt.Fprintln(s.out.stdout())
	}
	if len(list.Alarms) == 0 {
		s.out.say("there are none")
		return nil
	}
	err := s.out.print(list, alarmTable(list.Alarms))
	if list.More {
		s.out.say("there are more: add --limit")
	}
	return err
}

// alarmSummary has the number of alarms by status, and what to do.
func alarmSummary(counts api.AlarmCounts) *table {
	t := &table{header: []string{"ALARMS", "NUMBER", "WHAT TO DO"}}
	add := func(name string, count int64, next string) {
		if count == 0 {
			next = ""
		}
		t.add(name, count, next)
	}
	add("waiting", counts.Waiting, "nothing: they are sent when they are due, also those that are late or failing")
	add("late", counts.Late, "if the number of these keys does not fall, see whether the service hangs or is too slow")
	add("failing", counts.Failing, "see the errors: they are sent again later")
	add("dead", counts.Dead, "repair what has failed, then: stead alarms replay --all")
	add("paused", counts.Paused, "slots, keys and restored alarms; to send them: stead alarms resume KEY, or --all")
	return t
}

func alarmTable(list []api.Alarm) func(*table) {
	return func(t *table) {
		t.header = alarmColumns
		for _, alarm := range list {
			failed := ""
			if alarm.Repeats() { // it has no last attempt
				failed = fmt.Sprint(alarm.Failures)
			} else if alarm.Attempts > 0 { // a paused key without alarms has none
				failed = fmt.Sprintf("%d of %d", alarm.Failures, alarm.Attempts)
			}
			t.add(alarm.Status, t.key(alarm.Key), alarm.Name, formatTime(alarm.At), failed, alarm.Node, alarm.Error)
		}
	}
}

// keyArgument returns a key as the commands about alarms accept it.
func keyArgument(encoded string) string {
	text := printableKey(encoded)
	if (text != encoded || !strings.Contains(encoded, "%")) && !strings.HasPrefix(text, "-") {
		return text
	}
	key, _ := api.DecodeKey(encoded)
	return fmt.Sprintf("--hex %x", key)
}

// listCommand returns the command line that lists the alarms of a key, for a shell.
func listCommand(key []byte) string {
	text := keyArgument(api.EncodeKey(key))
	if digits, isHex := strings.CutPrefix(text, "--hex "); isHex {
		return "stead alarms --hex --key " + digits
	}
	if strings.ContainsAny(text, " \"'`$&|;<>()*?[]#~!{}\\") {
		text = "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
	}
	return "stead alarms --key " + text
}

// explainSilent says which nodes did not respond, and returns the exit code.
func explainSilent(out *printer, silent alarms.Silent, result string) error {
	if len(silent) == 0 {
		return nil
	}
	for _, id := range slices.Sorted(maps.Keys(silent)) {
		out.say("%s did not respond: %s", id, silent[id])
	}
	out.say("%s", result)
	return resultCode(exitFailed)
}

func (f *alarmFlags) showOne(s *clientCommand, nodes alarms.Client, args []string) error {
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
		return advisedError{fmt.Errorf("the key has no alarm %q", args[1]), "list its alarms: " + listCommand(key)}
	}
	alarm := found[i]
	return s.out.print(alarm, func(t *table) {
		t.add("status", alarm.Status)
		t.add("due", formatTime(alarm.At))
		if alarm.Repeats() {
			t.add("repeats", describeRepetition(alarm))
		}
		t.add("attempts", fmt.Sprintf("%d of %d have failed", alarm.Failures, alarm.Attempts))
		t.add("error", alarm.Error)
		t.add("node", alarm.Node)
		t.add("request", alarm.Method+" "+alarm.Path)
		for _, name := range slices.Sorted(maps.Keys(alarm.Headers)) {
			t.add("header", name+": "+alarm.Headers[name])
		}
		t.add("body", fmt.Sprintf("%q", alarm.Content()))
	})
}

// completeAlarm returns a function that completes a key, then the name of an alarm, with those that need attention.
func (f *alarmFlags) completeAlarm(arguments int) cobra.CompletionFunc {
	return func(command *cobra.Command, args []string, word string) ([]string, cobra.ShellCompDirective) {
		return f.connection.complete(arguments, func(ctx context.Context, c *client.Client) (words []string) {
			summary, _ := c.Alarms(ctx) // without a response there are no words
			for _, alarm := range summary.Examples {
				key := printableKey(alarm.Key)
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

// describeRepetition returns "" for an alarm that does not repeat.
func describeRepetition(alarm api.Alarm) string {
	switch {
	case alarm.Every > 0:
		return fmt.Sprintf("every %v s", alarm.Every)
	case alarm.Cron != "":
		return alarm.Cron + " in " + cmp.Or(alarm.TimeZone, "UTC")
	}
	return ""
}
