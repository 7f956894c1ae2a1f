//go:build e2e && linux

package units

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
)

// Ids of systemd's messages, from sd-messages.h.
const (
	messageProcessExit = "98e322203f7a4ed290d09fe03c09fe15"
	messageRestart     = "5eb03494b6584870a536b337290809b3"
)

// restarts has the restarts that the test has caused since the last check. Restart=always would hide all others. Each test has a
// process and a systemd of its own.
var restarts restartLedger

type restartLedger struct {
	cursor  string          // of the last message in the journal that was checked
	killed  map[string]int  // how often the test has killed or frozen each unit
	blocked map[string]bool // units that cannot start for a while: they may end with exit code 1 or 2, any number of times
}

// kills records that the test kills or freezes a unit.
func (l *restartLedger) kills(unit string) {
	if l.killed == nil {
		l.killed = map[string]int{}
	}
	l.killed[unit]++
}

// blocks records that the test keeps units from starting.
func (l *restartLedger) blocks(units ...string) {
	if l.blocked == nil {
		l.blocked = map[string]bool{}
	}
	for _, unit := range units {
		l.blocked[unit] = true
	}
}

// journalEntry is a message of systemd about a unit.
type journalEntry struct {
	Cursor  string `json:"__CURSOR"`
	ID      string `json:"MESSAGE_ID"`
	Unit    string `json:"UNIT"`
	Message string `json:"MESSAGE"`
	Code    string `json:"EXIT_CODE"`
	Status  string `json:"EXIT_STATUS"`
}

// check fails the test if systemd has restarted a unit more often than the test has caused it since the last check.
func (l *restartLedger) check(t *testing.T, after string) {
	t.Helper()
	unexplained, messages := map[string]int{}, map[string][]string{}
	for _, entry := range l.read(t) {
		unit := strings.TrimSuffix(entry.Unit, ".service")
		messages[unit] = append(messages[unit], entry.Message)
		switch {
		case entry.ID == messageRestart:
			unexplained[unit]++
		case l.blocked[unit] && entry.Code == "exited" && (entry.Status == "1" || entry.Status == "2"):
			unexplained[unit]--
		}
	}
	for unit, count := range unexplained {
		if count > l.killed[unit] {
			t.Errorf("%s: %s was restarted %d times without a cause:\n%s\n%s", after, unit, count-l.killed[unit], strings.Join(messages[unit], "\n"), logOf(t, unit))
		}
	}
	l.killed, l.blocked = nil, nil
}

// read returns the new messages about processes that have failed, and about restarts.
func (l *restartLedger) read(t *testing.T) (entries []journalEntry) {
	t.Helper()
	run(t, "journalctl", "--sync")
	args := []string{"--quiet", "--no-pager", "--output=json", "MESSAGE_ID=" + messageProcessExit, "MESSAGE_ID=" + messageRestart}
	if l.cursor != "" {
		args = append(args, "--after-cursor="+l.cursor)
	}
	for line := range strings.Lines(run(t, "journalctl", args...)) {
		var entry journalEntry
		if err := json.Unmarshal([]byte(line), &entry); err != nil {
			t.Fatalf("%v: %s", err, line)
		}
		entries, l.cursor = append(entries, entry), entry.Cursor
	}
	return entries
}

// killOnDeniedCalls makes the system call filter of a unit kill the process. As shipped, the call fails, which could pass unnoticed.
func killOnDeniedCalls(t *testing.T, unit string) {
	t.Helper()
	write(t, fmt.Sprintf("/etc/systemd/system/%s.service.d/kill.conf", unit), "[Service]\nSystemCallErrorNumber=\n")
}
