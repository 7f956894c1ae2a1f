package main

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/moment"
	"github.com/stead-io/stead/internal/terminal"
)

const keysShowLong = `Show a key: its size and last write, its replicas, its limits, its program, its hosts, files and alarms, and its requests in the last
10 minutes. It does not wake the key. If the key has no state, hosts, alarms or limits, the exit code is 1.`

const keysLogsLong = `Print the last lines that the program of a key has written, in a cluster whose nodes run "stead sidecar --per-key".

The last 512 KiB outlast restarts, moves and failovers; a killed node may lose the last seconds. Lines that begin with "stead: "
tell of starts, stops, crashes and upgrades. With --since, each line has its release after its time: r0 is the sidecar's command.`

// followInterval is the time between two requests of keys logs --follow.
const followInterval = 500 * time.Millisecond

// oneKeyCommand completes a command whose argument is a key, and returns the function that parses it.
func oneKeyCommand(command *cobra.Command) (parse func(args []string) ([]byte, error)) {
	command.Args = cobra.ExactArgs(1)
	isHex := command.Flags().Bool("hex", false, "the key is in hex")
	return func(args []string) ([]byte, error) {
		key, err := parseKey(args[0], *isHex)
		if err != nil {
			return nil, err
		}
		return key, checkKeys(string(key))
	}
}

func keysShowCommand(o *clientFlags) *cobra.Command {
	command := &cobra.Command{
		Use: "show KEY", Short: "Show a key's files, replicas, alarms, limits and program", Long: keysShowLong, Example: "  stead keys show acme",
	}
	parse := oneKeyCommand(command)
	o.list(command, nil, func(s *clientCommand, args []string) error {
		key, err := parse(args)
		if err != nil {
			return err
		}
		detail, err := s.Key(s.command.Context(), key)
		if err != nil {
			return err
		}
		if err := s.print(detail, func(t *table) { drawKey(t, detail) }); err != nil || s.json {
			return err
		}
		for _, t := range []table{domainsTable(detail.Domains...), keyFilesTable(detail), keyAlarmsTable(detail, key), keyMinutesTable(detail)} {
			if len(t.rows) > 0 && err == nil {
				fmt.Fprintln(s.stdout())
				err = t.write(s.stdout())
			}
		}
		return err
	})
	return command
}

func drawKey(t *table, detail api.KeyDetail) {
	t.add("key", keyArgument(detail.Key))
	if detail.HasState {
		t.add("bytes", formatBytes(uint64(detail.Bytes)))
		t.add("written", cmp.Or(formatTime(detail.Written), "not known"))
	} else {
		t.add("bytes", "it has no state")
	}
	t.add("requests", fmt.Sprintf("%d in the last 10 minutes", detail.Requests))
	t.add("slot", detail.Slot)
	var replicas []string
	for _, replica := range detail.Replicas {
		replicas = append(replicas, describeKeyReplica(replica))
	}
	isWhole := len(replicas) > 0 // a token gets neither replicas nor alarms
	if isWhole {
		t.add("replicas", strings.Join(replicas, ", "))
	}
	t.add("limits", describeKeyLimits(detail.Limits))
	if r := detail.Restriction; r != nil && r.ByOperator {
		t.add(r.Status, describeSuspension(*r))
	} else if r != nil {
		t.add(r.Status, fmt.Sprintf("until %s: %s", formatTime(r.Until), r.Reason))
	}
	if detail.Process != nil {
		t.add("process", describeKeyProcess(*detail.Process))
		if settings := detail.Process.Settings; settings != nil {
			drawKeySettings(t, *settings)
		}
	}
	if isWhole && len(detail.Alarms) == 0 {
		t.add("alarms", "none")
	}
}

func describeKeyReplica(replica api.KeyReplica) string {
	role := "not in sync"
	if replica.Primary {
		role = "primary"
	} else if replica.InSync {
		role = "in sync"
	}
	if replica.Status != string(api.NodeUp) {
		role += ", " + replica.Status
	}
	return fmt.Sprintf("%s (%s)", replica.Node, role)
}

func describeKeyLimits(limits api.Limits) string {
	var parts []string
	for i, text := range describeLimits(api.KeyLimits{Own: limits, Effective: limits.Or(api.Limits{})}) {
		if text != limitNone {
			parts = append(parts, limitNames[i]+" "+text)
		}
	}
	return cmp.Or(strings.Join(parts, ", "), limitNone)
}

func describeKeyProcess(p api.KeyProcess) string {
	text := "asleep"
	if p.Awake {
		text = fmt.Sprintf("awake since %s, pid %d, %s of memory", formatTime(p.Started), p.PID, formatBytes(p.MemoryBytes))
	}
	if p.Processes > 1 {
		text += fmt.Sprintf(" in %d processes", p.Processes)
	}
	if p.Crashes > 0 {
		text += ", crashed " + plural(p.Crashes, "time")
	}
	return text
}

func keyFilesTable(detail api.KeyDetail) table {
	t := table{header: []string{"FILE", "KIND", "BYTES"}}
	for _, file := range detail.Files {
		t.add(escapeControls(file.Name), file.Kind, formatBytes(uint64(file.Bytes)))
	}
	if detail.MoreFiles > 0 {
		t.add(fmt.Sprintf("and %d more", detail.MoreFiles), "", "")
	}
	return t
}

func keyAlarmsTable(detail api.KeyDetail, key []byte) table {
	t := table{header: []string{"ALARM", "DUE", "REPEATS", "STATUS", "REQUEST"}}
	for _, alarm := range detail.Alarms {
		t.add(alarm.Name, formatTime(alarm.At), describeRepetition(alarm), alarm.Status, alarm.Method+" "+alarm.Path)
	}
	if detail.MoreAlarms {
		t.add("and more", "", "", "", listCommand(key))
	}
	return t
}

func keyMinutesTable(detail api.KeyDetail) table {
	t := table{header: []string{"MINUTE", "REQUESTS", "REFUSED"}}
	for _, minute := range detail.Minutes {
		if minute.Requests > 0 {
			t.add(formatTime(minute.Start), minute.Requests, minute.Refused)
		}
	}
	return t
}

func keysLogsCommand(o *clientFlags) *cobra.Command {
	command := &cobra.Command{
		Use: "logs KEY", Short: "Print the last output of a key's program", Long: keysLogsLong,
		Example: "  stead keys logs acme --since 2h\n  stead keys logs acme --limit 20 --follow",
	}
	parse := oneKeyCommand(command)
	limit := command.Flags().Int("limit", api.KeyLogLinesMax, "begin with at most this `number` of lines")
	since := command.Flags().String("since", "", "begin with all lines since this `time`, such as 2h or 2027-01-15T10:00:00Z")
	follow := command.Flags().BoolP("follow", "f", false, "print new lines until Ctrl-C")
	command.RunE = o.run(func(s *clientCommand, args []string) error {
		key, err := parse(args)
		if err != nil {
			return err
		}
		if *limit < 1 || *limit > api.KeyLogLinesMax {
			return usage("--limit is from 1 to %d, not %d", api.KeyLogLinesMax, *limit)
		}
		var from time.Time
		if *since != "" {
			from, err = moment.ParseSince(*since, time.Now())
			if err != nil {
				return usage("--since: %v", err)
			} else if !command.Flags().Changed("limit") {
				*limit = 0
			}
		}
		ctx, rounds := s.command.Context(), 1
		if *follow {
			rounds = 0
		}
		var last api.KeyLog
		return repeat(ctx, followInterval, rounds, func() error {
			log, err := s.KeyLogSince(ctx, key, from, last.Next, *limit)
			switch {
			case err != nil && *follow && ctx.Err() != nil:
				return nil
			case err != nil:
				return err
			case len(log.Lines) == 0 && last.Next != "":
				return nil
			}
			last, *limit = log, 0
			log.Lines = slices.DeleteFunc(log.Lines, func(line api.KeyLogLine) bool { return line.Time.Before(from) }) // of an earlier version
			return s.printKeyLog(log, *since != "")
		})
	})
	return command
}

func (s *clientCommand) printKeyLog(log api.KeyLog, withRelease bool) error {
	if s.json {
		return writeJSON(s.stdout(), log)
	}
	if len(log.Lines) == 0 {
		s.say("node %s has no output of the key's program", log.Node)
	}
	if log.Dropped > 0 {
		s.say("%s left out: the program writes too fast", plural(int(log.Dropped), "line"))
	}
	for _, line := range log.Lines {
		if withRelease {
			line.Text = fmt.Sprintf("r%d %s", line.Release, line.Text)
		}
		if _, err := fmt.Fprintln(s.stdout(), formatTime(line.Time), escapeControls(line.Text)); err != nil {
			return err
		}
	}
	return nil
}

// escapeControls writes the characters that a terminal would obey, except tabs, as Go does: \x1b, \r, \u202e.
func escapeControls(text string) string {
	var escaped strings.Builder
	for _, r := range text {
		if r == '\t' || !terminal.IsControl(r) {
			escaped.WriteRune(r)
		} else {
			escaped.WriteString(strings.Trim(strconv.QuoteRuneToASCII(r), "'"))
		}
	}
	return escaped.String()
}
