//go:build linux

package dbfile

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile/btree"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/tier"
)

// Connections write at the same time as their changes are read, and the log is copied back.
func TestConcurrentWriters(t *testing.T) {
	names := []string{
		"plain WAL", "close WAL", "vacuum WAL", "checkpoint WAL", "large WAL", "truncate TRUNCATE", "plain DELETE", "close DELETE",
		"plain WAL enlarged", "close WAL enlarged", "checkpoint WAL enlarged", "restart WAL enlarged", "plain DELETE enlarged",
		"plain DELETE followed", "close DELETE followed", "vacuum DELETE followed", "large DELETE followed",
	}
	for _, name := range tier.Size(names[:1], names) {
		t.Run(name, func(t *testing.T) {
			kind := strings.Fields(name)[0]
			path := filepath.Join(t.TempDir(), "x.db")
			c := startService(t).connect(path, 20*time.Second)
			c.do("PRAGMA journal_mode=" + strings.Fields(name)[1])
			if strings.HasSuffix(name, "enlarged") {
				c.enlarge()
			}
			followsJournals := strings.HasSuffix(name, "followed")
			if followsJournals {
				c.do("CREATE TABLE ballast AS SELECT zeroblob(?)", 2*journalsMin)
			}
			c.do("CREATE TABLE t(who, a)")
			c.do("CREATE TABLE sums(bytes)")
			c.do("INSERT INTO sums VALUES (0)")
			if kind == "close" {
				c.close()
			}
			f := open(t, path)
			f.activity.FollowsJournals = followsJournals
			ended := runWriters(t, path, 500*time.Millisecond, kind)
			replica := &copyOf{}
			for calls, running := 0, true; running; calls++ {
				select {
				case output := <-ended:
					if output != "" {
						t.Errorf("the service failed: %s", output)
					}
					running = false
				default:
				}
				replica.follow(t, f)
				f.AwaitJournal()
				if err := btree.Check(replica); err != nil {
					t.Fatalf("what was read is of no single commit: %v", err)
				}
				if calls%20 == 0 {
					if err := f.Tidy(); err != nil {
						t.Fatal(err)
					}
				}
			}
			if kind == "close" {
				c = c.service.connect(path, 20*time.Second)
			}
			c.want("SELECT bytes = (SELECT sum(length(a)) FROM t) FROM sums", "[[1]]")
			replica.check(t, c)
		})
	}
}

func runWriters(t *testing.T, path string, d time.Duration, kind string) <-chan string {
	ended := make(chan string, 1)
	command := exec.Command(cluster.Python(t), "testdata/writers.py", path, fmt.Sprint(d.Seconds()), kind)
	go func() {
		output, err := command.CombinedOutput()
		if err != nil {
			output = fmt.Appendf(output, "%v", err)
		}
		ended <- string(output)
	}()
	return ended
}
