//go:build linux

package dbfile

import (
	"errors"
	"fmt"
	"testing"

	"github.com/stead-io/stead/tests/tier"
)

// crash is how the connection with a commit is killed, and what the next one does before the File looks.
type crash struct {
	killed, next string // locking modes
	isRead       bool   // the replica has the commit before the kill
	action       string
}

var nextActions = map[string]func(connection){
	"nothing": func(connection) {},
	"read":    func(c connection) { c.do("SELECT * FROM t") },
	"write":   func(c connection) { c.do("UPDATE r SET version = 7 WHERE id = 1") },
	"close": func(c connection) {
		c.do("SELECT * FROM t")
		c.close()
	},
	"overwrite": func(c connection) { c.do("INSERT INTO t VALUES (zeroblob(1000000))") },
	"restart": func(c connection) {
		c.do("PRAGMA wal_checkpoint(TRUNCATE)")
		c.do("INSERT INTO t VALUES (4)")
	},
}

// eachCrash runs f for the crashes with some actions, or in the long tests with all.
func eachCrash(t *testing.T, actions int, f func(*testing.T, crash)) {
	for _, action := range []string{"write", "nothing", "read", "close", "overwrite", "restart"}[:actions] {
		for _, modes := range [][2]string{{"EXCLUSIVE", "EXCLUSIVE"}, {"EXCLUSIVE", "NORMAL"}, {"NORMAL", "EXCLUSIVE"}, {"NORMAL", "NORMAL"}} {
			for _, isRead := range []bool{false, true} {
				c := crash{killed: modes[0], next: modes[1], isRead: isRead, action: action}
				t.Run(fmt.Sprint(c), func(t *testing.T) { f(t, c) })
			}
		}
	}
}

// happen returns the error of the File's first look after the crash.
func (c crash) happen(u *unindexed) error {
	if c.isRead {
		u.expectReplicated()
	}
	if err := u.c.service.kill(); err != nil {
		u.t.Fatal(err)
	}
	u.c = startService(u.t).connect(u.path, 0)
	u.c.do("PRAGMA locking_mode=" + c.next)
	nextActions[c.action](u.c)
	_, err := u.file.Changes(0)
	return err
}

// TestRecoveryDropsUnsummedCommits: the next connection after a kill lacks a commit whose request may have got its response.
func TestRecoveryDropsUnsummedCommits(t *testing.T) {
	newUnindexed(t).needOldSQLite()
	eachCrash(t, tier.Size(1, len(nextActions)), func(t *testing.T, c crash) {
		u := newWithLocking(t, c.killed)
		u.commitUnsummed()
		err := c.happen(u)
		isStillThere := c.isRead && c.action == "nothing"
		leavesNoTrace := !c.isRead && c.killed == "NORMAL" && (c.action == "overwrite" || c.action == "restart")
		if isLost := errors.Is(err, errLostCommits); !leavesNoTrace && isLost == isStillThere {
			t.Errorf("the error is %v", err)
		}
	})
}

// TestRecoveryKeepsOtherCommits: a kill is no damage, unless it leaves writes that nothing accounts for.
func TestRecoveryKeepsOtherCommits(t *testing.T) {
	eachCrash(t, tier.Size(1, len(nextActions)), func(t *testing.T, c crash) {
		u := newWithLocking(t, c.killed)
		u.c.do("INSERT INTO t VALUES (3)")
		err := c.happen(u)
		if isHidden := c.killed == "EXCLUSIVE" && !c.isRead; isHidden && errors.Is(err, errLostCommits) {
			return
		}
		if c.action == "close" {
			u.c = u.c.service.connect(u.path, 0)
		}
		u.expectReplicated()
	})
}
