package keys

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
	"github.com/stead-io/stead/cmd/stead/internal/commands/alarms"
	"github.com/stead-io/stead/cmd/stead/internal/commands/domains"
)

const keysShowLong = `Show a key: its size and last write, its replicas, its limits, its program, its hosts, files and alarms, and its requests in the last
10 minutes. It does not wake the key. If the key has no state, hosts, alarms or limits, the exit code is 1.`

func keysShowCommand(o *connection.Flags) *cobra.Command {
	command := &cobra.Command{
		Use: "show KEY", Short: "Show a key's files, replicas, alarms, limits and program", Long: keysShowLong, Example: "  stead keys show acme",
	}
	parse := connection.OneKeyCommand(command)
	o.List(command, nil, func(s *connection.Session, args []string) error {
		key, err := parse(s, args)
		if err != nil {
			return err
		}
		detail, err := s.Client.Key(s.Context(), key)
		if err != nil {
			return err
		}
		if err := s.Out.Print(detail, func(t *output.Table) { drawKey(t, detail) }); err != nil || s.Out.JSON {
			return err
		}
		for _, t := range []output.Table{domains.Table(detail.Domains...), keyFilesTable(detail), keyAlarmsTable(detail, key), keyMinutesTable(detail)} {
			if len(t.Rows) > 0 && err == nil {
				fmt.Fprintln(s.Out.Stdout())
				err = t.Write(s.Out.Stdout())
			}
		}
		return err
	})
	return command
}

func drawKey(t *output.Table, detail api.KeyDetail) {
	t.Add("key", output.KeyArgument(detail.Key))
	if detail.HasState {
		t.Add("bytes", output.Bytes(uint64(detail.Bytes)))
		t.Add("written", cmp.Or(output.Time(detail.Written), "not known"))
	} else {
		t.Add("bytes", "it has no state")
	}
	t.Add("requests", fmt.Sprintf("%d in the last 10 minutes", detail.Requests))
	t.Add("slot", detail.Slot)
	var replicas []string
	for _, replica := range detail.Replicas {
		replicas = append(replicas, describeKeyReplica(replica))
	}
	isWhole := len(replicas) > 0 // a token gets neither replicas nor alarms
	if isWhole {
		t.Add("replicas", strings.Join(replicas, ", "))
	}
	t.Add("limits", describeKeyLimits(detail.Limits))
	if r := detail.Restriction; r != nil && r.ByOperator {
		t.Add(r.Status, describeSuspension(*r))
	} else if r != nil {
		t.Add(r.Status, fmt.Sprintf("until %s: %s", output.Time(r.Until), r.Reason))
	}
	if detail.Process != nil {
		t.Add("process", describeKeyProcess(*detail.Process))
		if settings := detail.Process.Settings; settings != nil {
			drawKeySettings(t, *settings)
		}
	}
	if isWhole && len(detail.Alarms) == 0 {
		t.Add("alarms", "none")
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
		text = fmt.Sprintf("awake since %s, pid %d, %s of memory", output.Time(p.Started), p.PID, output.Bytes(p.MemoryBytes))
	}
	if p.Processes > 1 {
		text += fmt.Sprintf(" in %d processes", p.Processes)
	}
	if p.Crashes > 0 {
		text += ", crashed " + output.Plural(p.Crashes, "time")
	}
	return text
}

func keyFilesTable(detail api.KeyDetail) output.Table {
	t := output.Table{Header: []string{"FILE", "KIND", "BYTES"}}
	for _, file := range detail.Files {
		t.Add(output.EscapeControls(file.Name), file.Kind, output.Bytes(uint64(file.Bytes)))
	}
	if detail.MoreFiles > 0 {
		t.Add(fmt.Sprintf("and %d more", detail.MoreFiles), "", "")
	}
	return t
}

func keyAlarmsTable(detail api.KeyDetail, key []byte) output.Table {
	t := output.Table{Header: []string{"ALARM", "DUE", "REPEATS", "STATUS", "REQUEST"}}
	for _, alarm := range detail.Alarms {
		t.Add(alarm.Name, output.Time(alarm.At), alarms.DescribeRepetition(alarm), alarm.Status, alarm.Method+" "+alarm.Path)
	}
	if detail.MoreAlarms {
		t.Add("and more", "", "", "", alarms.ListAdvice(key))
	}
	return t
}

func keyMinutesTable(detail api.KeyDetail) output.Table {
	t := output.Table{Header: []string{"MINUTE", "REQUESTS", "REFUSED"}}
	for _, minute := range detail.Minutes {
		if minute.Requests > 0 {
			t.Add(output.Time(minute.Start), minute.Requests, minute.Refused)
		}
	}
	return t
}
