package alarms

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/alarms"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
)

// printAlarms prints a list, after the summary if the list is of those that need attention.
func (f *alarmFlags) printAlarms(s *connection.Session, list alarms.List) error {
	if s.Out.JSON {
		return output.WriteJSON(s.Out.Stdout(), list)
	}
	if f.status == "" && !s.Out.OnlyKeys {
		if err := alarmSummary(s.Out, list.Counts).Write(s.Out.Stdout()); err != nil || len(list.Alarms) == 0 {
			return err
		}
		fmt.Fprintln(s.Out.Stdout())
	}
	if len(list.Alarms) == 0 {
		s.Out.Say("there are none")
		return nil
	}
	err := s.Out.Print(list, alarmTable(list.Alarms))
	if list.More {
		s.Out.Say("there are more: add --limit")
	}
	return err
}

// alarmSummary has the number of alarms by status, and what to do.
func alarmSummary(out *output.Printer, counts api.AlarmCounts) *output.Table {
	t := &output.Table{Header: []string{"ALARMS", "NUMBER", "WHAT TO DO"}}
	add := func(name string, count int64, next string) {
		if count == 0 {
			next = ""
		}
		t.Add(name, count, out.Hint(next))
	}
	add("waiting", counts.Waiting, "nothing: they are sent when they are due, also those that are late or failing")
	add("late", counts.Late, "if the number of these keys does not fall, see whether the service hangs or is too slow")
	add("failing", counts.Failing, "see the errors: they are sent again later")
	add("dead", counts.Dead, "repair what has failed, then: stead alarms replay --all")
	add("paused", counts.Paused, "slots, keys and restored alarms; to send them: stead alarms resume KEY, or --all")
	return t
}

func alarmTable(list []api.Alarm) func(*output.Table) {
	return func(t *output.Table) {
		t.Header = alarmColumns
		for _, alarm := range list {
			failed := ""
			if alarm.Repeats() { // it has no last attempt
				failed = fmt.Sprint(alarm.Failures)
			} else if alarm.Attempts > 0 { // a paused key without alarms has none
				failed = fmt.Sprintf("%d of %d", alarm.Failures, alarm.Attempts)
			}
			t.Add(alarm.Status, t.Key(alarm.Key), alarm.Name, output.Time(alarm.At), failed, alarm.Node, alarm.Error)
		}
	}
}

// ListAdvice returns the command line that lists the alarms of a key, for a shell.
func ListAdvice(key []byte) string {
	text := output.KeyArgument(api.EncodeKey(key))
	if digits, isHex := strings.CutPrefix(text, "--hex "); isHex {
		return "stead alarms --hex --key " + digits
	}
	if strings.ContainsAny(text, " \"'`$&|;<>()*?[]#~!{}\\") {
		text = "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
	}
	return "stead alarms --key " + text
}

// explainSilent says which nodes did not respond, and returns the exit code.
func explainSilent(out *output.Printer, silent alarms.Silent, result string) error {
	if len(silent) == 0 {
		return nil
	}
	for _, id := range slices.Sorted(maps.Keys(silent)) {
		out.Say("%s did not respond: %s", id, silent[id])
	}
	out.Say("%s", result)
	return exit.Result(exit.CodeFailed)
}

// DescribeRepetition returns "" for an alarm that does not repeat.
func DescribeRepetition(alarm api.Alarm) string {
	switch {
	case alarm.Every > 0:
		return fmt.Sprintf("every %v s", alarm.Every)
	case alarm.Cron != "":
		return alarm.Cron + " in " + cmp.Or(alarm.TimeZone, "UTC")
	}
	return ""
}
