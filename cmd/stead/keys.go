package main

import (
	"context"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
)

const suspendedLong = `List the keys that an operator has suspended, and those that were in progress when a service died or froze:

  suspended  an operator has suspended it, or it is to blame. Its requests get 503 key_suspended, and its alarms wait
  suspect    it may be to blame. On each node, suspects run one at a time

An operator's suspension lasts until "stead keys resume"; the others end at the time shown. Only operators see the keys.`

const keysResumeLong = `Let a key run again that is suspended or a suspect, or with --all, all of them, also those that operators have suspended. Its
alarms that are due are sent at once: if one of them has made the service fail, repair the service or delete the alarm first.
The next offence of the key is suspended for longer. The exit code is 3 if a node that is up has not confirmed the change.`

var suspendedColumns = []string{"KEY", "STATUS", "UNTIL", "OFFENCES", "NODE", "REASON"}

func keysCommand() *cobra.Command {
	command := &cobra.Command{
		Use: "keys", Short: "List keys; show, query, copy, limit, pin or delete one", Args: cobra.NoArgs,
	}
	o := newOperator(command)
	addKeyList(command, o)
	command.AddCommand(keysShowCommand(o), keysLogsCommand(o), keysUsageCommand(o))
	suspended := &cobra.Command{Use: "suspended", Short: "List suspended keys and suspects", Long: suspendedLong, Args: cobra.NoArgs}
	o.list(o.listsKeys(suspended), suspendedColumns, listSuspended)
	command.AddCommand(keyChangeCommands(o)...)
	command.AddCommand(keysKeptCommands(o)...)
	command.AddCommand(keysEachCommand(o))
	command.AddCommand(keysSQLCommand(o))
	command.AddCommand(keysCopyCommand(o), keysDeleteCommand(o))
	command.AddCommand(suspended, keysResumeCommand(o))
	command.AddCommand(keysSuspendCommand(o), keysLimitCommand(o))
	command.AddCommand(keysErasuresCommand(o))
	command.AddCommand(keysPinCommand(o), keysUnpinCommand(o))
	groupSubcommands(command, "Look at keys", "show logs usage sql settings")
	groupSubcommands(command, "Create and delete keys", "create copy delete erasures")
	groupSubcommands(command, "Run their programs", "set restart exec each")
	groupSubcommands(command, "Restrict and place them", "limit suspend suspended resume pin unpin")
	groupSubcommands(command, "Get files back", "kept put-back")
	return command
}

func listSuspended(s *clientCommand, _ []string) error {
	list, err := s.Restrictions(s.command.Context())
	if err != nil {
		return err
	}
	if len(list.Keys) == 0 && !s.json {
		s.say("no key is suspended or a suspect")
		return nil
	}
	return s.print(list, func(t *table) {
		t.header = suspendedColumns
		for _, key := range list.Keys {
			if key.ByOperator {
				t.add(t.key(key.Key), key.Status, "resumed", "-", "-", describeSuspension(key))
			} else {
				t.add(t.key(key.Key), key.Status, formatTime(key.Until), key.Offences, key.Node, key.Reason)
			}
		}
	})
}

// describeSuspension returns what an operator has written.
func describeSuspension(r api.Restriction) string {
	text := strings.TrimSuffix("by an operator: "+r.Reason, ": ")
	if r.Message != "" {
		text += "; visitors see " + strconv.Quote(r.Message)
	}
	return text
}

func keysResumeCommand(o *clientFlags) *cobra.Command {
	var all, isHex bool
	command := &cobra.Command{
		Use: "resume {KEY | --all}", Short: "Let a suspended key run again", Long: keysResumeLong, Args: cobra.MaximumNArgs(1),
		Example: "  stead keys resume acme\n  stead keys resume --all", ValidArgsFunction: o.complete(1, restrictedKeys),
	}
	command.RunE = o.run(func(s *clientCommand, args []string) error {
		if all != (len(args) == 0) {
			return usage("give either a KEY or --all")
		}
		resume := api.KeyResume{All: all}
		if !all {
			key, err := parseWholeKey(args[0], isHex)
			if err != nil {
				return err
			}
			resume.Key = api.EncodeKey(key)
		}
		changed, err := s.ResumeKeys(s.command.Context(), resume)
		if err != nil {
			return err
		}
		if err = s.printChanged(changed, ""); err == nil && changed.Note != "" { // it names nodes that have not confirmed it
			return resultCode(exitNotEverywhere)
		}
		return err
	})
	command.Flags().BoolVar(&all, "all", false, "resume all suspended keys and suspects")
	command.Flags().BoolVar(&isHex, "hex", false, "the key is in hex")
	return command
}

// restrictedKeys returns the keys that can be resumed, for completion.
func restrictedKeys(ctx context.Context, c *client.Client) (words []string) {
	list, _ := c.Restrictions(ctx) // without a response there are no words
	for _, key := range list.Keys {
		if key.Key != "" {
			words = append(words, printableKey(key.Key)+"\t"+string(key.Status))
		}
	}
	return words
}
