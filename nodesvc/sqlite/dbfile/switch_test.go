//go:build linux

package dbfile

import (
	"errors"
	"strings"
	"testing"
	"time"
)

// TestPreferLog: a database gets a log only if that pays, and if the service can use one.
func TestPreferLog(t *testing.T) {
	f := func(name, options, pragma string, isLarge, closes bool, want string) {
		t.Run(name, func(t *testing.T) {
			path, c := newDatabase(t)
			if isLarge {
				c.enlarge()
			}
			file, replica := open(t, path), &copyOf{}
			for i := range 3 * busyCommits {
				if i == 0 || closes {
					c.close()
					c = c.service.connect("file:"+path+options, 0)
					c.do(pragma)
				}
				c.do("BEGIN")
				c.do("INSERT INTO t VALUES (2)")
				file.Follow()
				c.do("COMMIT")
				replica.follow(t, file)
				file.habits.since = time.Now() // however slow the machine is
				file.PreferLog(false)
			}
			c.want("PRAGMA journal_mode", `[["`+want+`"]]`)
			replica.check(t, c)
		})
	}
	const none = "SELECT 1"
	f("kept open", "", none, false, false, "wal")
	f("closed each time", "", none, false, true, "delete")
	f("large", "", none, true, true, "wal")
	f("without locks", "?nolock=1", none, true, false, "delete")
	f("kept journal", "", "PRAGMA journal_mode=TRUNCATE", true, false, "truncate")
	f("leaves WAL mode", "", "PRAGMA journal_mode=DELETE", true, true, "delete")
}

// TestExclusiveLockingPreventsPut: the error names the remedy.
func TestExclusiveLockingPreventsPut(t *testing.T) {
	for _, journal := range []string{"DELETE", "WAL"} {
		path, _ := newDatabase(t, "PRAGMA locking_mode=EXCLUSIVE", "PRAGMA journal_mode="+journal)
		if err := open(t, path).Lock(10 * time.Millisecond); !errors.Is(err, ErrUnsupported) || !strings.Contains(err.Error(), "locking_mode") {
			t.Errorf("%s: %v", journal, err)
		}
	}
}
