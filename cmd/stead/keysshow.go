package main

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
)

const keysShowLong = `Show a key: its size and last write, its replicas, its limits, its program, its hosts, files and alarms, and its requests in the last
10 minutes. It does not wake the key. If the key has no state, hosts, alarms or limits, the exit code is 1.`

func keysShowCommand(o *clientFlags) *cobra.Command {
	command := &cobra.Command{
		Use: "show KEY", Short: "Show a key's files, replicas, alarms, limits and program", Long: keysShowLong, Example: "  stead keys show acme",
	}
	parse := oneKeyCommand(command)
	o.list(command, nil, func(s *clientCommand, args []string) error {
		key, err := parse(s, args)
		if err != nil {
			return err
		}
		detail, err := s.Client.Key(s.Context(), key)
		if err != nil {
			return err
		}
		if err := s.out.print(detail, func(t *table) { drawKey(t, detail) }); err != nil || s.out.json {
			return err
		}
		for _, t := range []table{domainsTable(detail.Domains...), keyFilesTable(detail), keyAlarmsTable(detail, key), keyMinutesTable(detail)} {
			if len(t.rows) > 0 && err == nil {
				fmt.Fprintln(s.out.stdout())
				err = t.write(s.out.stdout())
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
