package alarms

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/alarms"
	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
)

const replayLong = `Send an alarm again at once, with all of its attempts. Without a NAME, the command takes all dead alarms of the key,
and with --all, all dead ones of the cluster. If the command is interrupted, run it again.`

const deleteLong = `Delete an alarm: the service will not get its request. Without a NAME, the command takes all dead alarms of the key,
and with --all, all dead ones of the cluster.`

const pauseLong = `Send no alarms of a key to the service, or with --all, of no key, until you resume them. They stay, and others can be
added. An alarm that the service is working on is not interrupted.

With --all, the command ends when each slot is paused, also those that move in the meantime.

A pause survives restarts, failovers and moves. One with --all also survives the restore of a backup.`

const resumeLong = `Send the alarms of a key again, or with --all, those of all slots and those that restores have paused. What was due in
the meantime is sent now, up to 64 alarms at a time per node. Keys that were paused on their own stay paused after --all, and the
command says so.`

// pastOf has what an action has done to alarms.
var pastOf = map[string]string{"replay": "replayed", "delete": "deleted", "pause": "paused", "resume": "resumed"}

// changeCommand returns a command that changes one alarm, or all dead ones.
func (f *alarmFlags) changeCommand(do, short, long string) *cobra.Command {
	var all, yes bool
	command := &cobra.Command{
		Use: do + " {KEY [NAME] | --all}", Short: short, Long: long, Args: cobra.MaximumNArgs(2), ValidArgsFunction: f.completeAlarm(2),
		Example: fmt.Sprintf("  stead alarms %[1]s acme expire\n  stead alarms %[1]s --all", do),
	}
	command.RunE = f.runWithNodes(func(s *connection.Session, nodes alarms.Client, args []string) error {
		if all != (len(args) == 0) {
			return exit.Usage("give either a KEY or --all")
		}
		if all {
			return f.changeDead(s, nodes, do, yes)
		}
		key, err := f.keyOf(args[0])
		if err != nil {
			return err
		}
		if len(args) == 1 {
			found, err := nodes.OfKey(s.Context(), key)
			if err != nil {
				return err
			}
			dead := slices.DeleteFunc(found, func(alarm api.Alarm) bool { return alarm.Status != api.AlarmDead })
			return changeAlarms(s, nodes, do, dead, nil)
		}
		err = nodes.Do(s.Context(), key, do, args[1])
		if api.CodeOf(err) == api.CodeNotFound {
			return exit.WithAdvice(err, "list its alarms: "+ListAdvice(key))
		}
		if err != nil {
			return err
		}
		return printAlarmsChanged(s, do, alarms.Changed{Alarms: 1})
	})
	command.Flags().BoolVar(&all, "all", false, do+" all dead alarms of the cluster")
	if do == "delete" {
		command.Flags().BoolVar(&yes, "yes", false, "do not ask for confirmation")
	}
	return command
}

// changeDead replays or deletes all dead alarms.
func (f *alarmFlags) changeDead(s *connection.Session, nodes alarms.Client, do string, yes bool) error {
	dead, silent := nodes.Dead(s.Context())
	if do == "delete" && len(dead) > 0 {
		if err := cli.Confirm(s.Command, fmt.Sprintf("Delete %s?", output.Plural(len(dead), "dead alarm")), yes); err != nil {
			return err
		}
	}
	return changeAlarms(s, nodes, do, dead, silent)
}

// changeAlarms changes alarms, and shows the progress.
func changeAlarms(s *connection.Session, nodes alarms.Client, do string, list []api.Alarm, silent alarms.Silent) error {
	line, begun := s.Out.Progress(), time.Now()
	changed := nodes.Change(s.Context(), do, list, func(done int) {
		if !s.Out.JSON {
			text := fmt.Sprintf("%d of %s", done, output.Plural(len(list), "alarm")) + output.Remaining(time.Since(begun), done, len(list)-done)
			line.Draw(done, len(list), text)
		}
	})
	line.End()
	changed.Silent = silent
	return printAlarmsChanged(s, do, changed)
}

func printAlarmsChanged(s *connection.Session, do string, changed alarms.Changed) error {
	s.Record.Result = pastOf[do] + " " + output.Plural(changed.Alarms, "alarm")
	err := s.Out.Print(changed, func(t *output.Table) { t.Add(pastOf[do], output.Plural(changed.Alarms, "alarm")) })
	if err != nil {
		return err
	}
	failed := 0
	for _, reason := range slices.Sorted(maps.Keys(changed.Failed)) {
		s.Out.Say("%s not %s: %s", output.Plural(changed.Failed[reason], "alarm"), pastOf[do], reason)
		failed++
	}
	if err := explainSilent(s.Out, changed.Silent, "their alarms were not "+pastOf[do]+": run the command again"); err != nil || failed == 0 {
		return err
	}
	return exit.Result(exit.CodeFailed)
}

// pauseCommand returns a command that pauses or resumes the alarms of a key, or of all slots.
func (f *alarmFlags) pauseCommand(do, short, long string) *cobra.Command {
	var all bool
	command := &cobra.Command{
		Use: do + " {KEY | --all}", Short: short, Long: long, Args: cobra.MaximumNArgs(1), ValidArgsFunction: f.completeAlarm(1),
		Example: fmt.Sprintf("  stead alarms %[1]s acme\n  stead alarms %[1]s --all", do),
	}
	command.RunE = f.runWithNodes(func(s *connection.Session, nodes alarms.Client, args []string) error {
		if all != (len(args) == 0) {
			return exit.Usage("give either a KEY or --all")
		}
		ctx := s.Context()
		s.Record.IsOptional = true
		if all {
			return pauseSlots(s, nodes, do)
		}
		key, err := f.keyOf(args[0])
		if err != nil {
			return err
		}
		if err = nodes.Do(ctx, key, do, ""); err == nil && do == "resume" {
			err = checkResumed(s, nodes, key)
		}
		if err != nil {
			return err
		}
		return s.Out.Print(map[string]string{pastOf[do]: api.EncodeKey(key)}, func(t *output.Table) { t.Add(pastOf[do], fmt.Sprintf("key %q", key)) })
	})
	command.Flags().BoolVar(&all, "all", false, do+" all slots")
	return command
}

func pauseSlots(s *connection.Session, nodes alarms.Client, do string) error {
	line := s.Out.Progress()
	slots, err := nodes.PauseAll(s.Context(), do, func(done, slots int) {
		if !s.Out.JSON {
			line.Show(done, slots, " "+pastOf[do])
		}
	})
	line.End()
	if err != nil {
		return exit.WithAdvice(fmt.Errorf("not all slots are %s: %w", pastOf[do], err), "run the command again")
	}
	err = s.Out.Print(map[string]int{pastOf[do]: slots}, func(t *output.Table) { t.Add(pastOf[do], "all "+output.Plural(slots, "slot")) })
	if err != nil || do == "pause" {
		return err
	}
	left, err := nodes.List(s.Context(), api.AlarmPaused, 1)
	if err != nil {
		return fmt.Errorf("it is not known whether keys stay paused: %w", err)
	} else if len(left.Alarms) > 0 {
		s.Out.Say("keys that stay paused, because they were paused on their own: %d, such as %s; to list them: stead alarms --status paused",
			left.Counts.Paused, output.KeyArgument(left.Alarms[0].Key))
	}
	return explainSilent(s.Out, left.Silent, "it is not known whether their keys stay paused")
}

// checkResumed returns an error if the alarms of a key are still paused, with their slot.
func checkResumed(s *connection.Session, nodes alarms.Client, key []byte) error {
	found, err := nodes.OfKey(s.Context(), key)
	switch {
	case err != nil:
		return fmt.Errorf("it is not known whether the key's alarms are sent: %w", err)
	case slices.ContainsFunc(found, func(alarm api.Alarm) bool { return alarm.Status == api.AlarmPaused }):
		return exit.WithAdvice(errors.New("the key is resumed, but its alarms stay paused with their slot"), "stead alarms resume --all")
	case len(found) == 0:
		s.Out.Say("the key has no alarms")
	}
	return nil
}
