//go:build linux

package dbfile

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/internal/sqlite/dbformat"
	"github.com/stead-io/stead/tests/tier"
)

// TestPreferLog: a database gets a log only if that pays, and if the service can use one.
func TestPreferLog(t *testing.T) {
	tier.Long(t)
	f := func(name, options, pragma string, isLarge bool, closesEvery int, want string) {
		t.Run(name, func(t *testing.T) {
			path, c := newDatabase(t)
			if isLarge {
				c.enlarge()
			}
			file, replica := open(t, path), &copyOf{}
			for i := range 3 * busyCommits {
				if i%closesEvery == 0 {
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
	const none, never = "SELECT 1", 1000
	f("kept open", "", none, false, never, "wal")
	f("closed now and then", "", none, false, busyCommits/2, "wal")
	f("closed each time", "", none, false, 1, "delete")
	f("large", "", none, true, 1, "wal")
	f("without locks", "?nolock=1", none, true, never, "delete")
	f("kept journal", "", "PRAGMA journal_mode=TRUNCATE", true, never, "truncate")
	f("leaves WAL mode", "", "PRAGMA journal_mode=DELETE", true, 1, "delete")
}

// TestExclusiveLockingPreventsPut: the error names the remedy.
func TestExclusiveLockingPreventsPut(t *testing.T) {
	for _, journal := range []string{"DELETE", "WAL"} {
		path, _ := newDatabase(t, "PRAGMA locking_mode=EXCLUSIVE", "PRAGMA journal_mode="+journal)
		if err := open(t, path).Lock(10 * time.Millisecond); !errors.Is(err, dbformat.ErrUnsupported) || !strings.Contains(err.Error(), "locking_mode") {
			t.Errorf("%s: %v", journal, err)
		}
	}
}
