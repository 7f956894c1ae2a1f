package doctor

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/api"
)

// fakeCommitter is a member whose disk has been hanging since a time, unless that is zero.
type fakeCommitter struct {
	fakeAsker
	err       error
	hungSince time.Time
}

func (c fakeCommitter) CheckCommit(context.Context) error { return c.err }

func (c fakeCommitter) Metrics(context.Context) ([]byte, error) {
	if c.hungSince.IsZero() {
		return fmt.Appendln(nil, writeWaitSeries, 0), nil
	}
	return fmt.Appendln(nil, writeWaitSeries, time.Since(c.hungSince).Seconds()), nil
}

// expectProblems compares the beginnings of the findings that are not ok.
func expectProblems(t *testing.T, facts *Facts, want ...string) {
	t.Helper()
	var got []string
	for _, finding := range Examine(facts) {
		if finding.Level > OK {
			got = append(got, fmt.Sprintf("%s %s: %s", finding.Level, finding.Check, finding.What))
		}
	}
	if !slices.EqualFunc(got, want, strings.HasPrefix) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestCommits(t *testing.T) {
	f := func(errs map[string]error, hung string, commits bool, want ...string) {
		synctest.Test(t, func(t *testing.T) {
			facts := healthy()
			for i := range facts.Members {
				member := &facts.Members[i]
				member.API, member.Series[writeWaitSeries] = member.Name, 0
			}
			since := map[string]time.Time{hung: time.Now().Add(-time.Millisecond)}
			g := &gatherer{Ask: func(base string) (Asker, error) {
				return fakeCommitter{err: errs[base], hungSince: since[base]}, nil
			}}
			g.askCommit(t.Context(), facts)
			g.awaitWrites(t.Context(), facts)
			if facts.Commits != commits {
				t.Errorf("%v: commits is %v", errs, facts.Commits)
			}
			expectProblems(t, facts, want...)
		})
	}
	late := api.NewProblem(api.CodeAmbiguous, "late")
	f(nil, "", true)
	f(nil, "c2", true, "warn log: the disk of c2 hangs")
	f(map[string]error{"c1": api.NewProblem(api.CodeNoLeader, "resigned")}, "c1", true, "warn log: the disk of c1 hangs")
	f(map[string]error{"c1": late, "c2": late, "c3": late}, "c1", false, "fail log: the control plane does not commit", "warn log: the disk of c1 hangs")
}

func TestSlowCommit(t *testing.T) {
	facts := healthy()
	facts.Commits = true
	facts.CommitTook = 3 * time.Second
	expectProblems(t, facts, "warn log: the control plane took 3s to commit")
}

func TestCommitOutlastsAnElection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		facts := healthy()
		elected := time.Now().Add(time.Second)
		g := &gatherer{Ask: func(string) (Asker, error) {
			if time.Now().Before(elected) {
				return fakeCommitter{err: api.NewProblem(api.CodeNoLeader, "none yet")}, nil
			}
			return fakeCommitter{}, nil
		}}
		g.askCommit(t.Context(), facts)
		if !facts.Commits {
			t.Error(facts.CommitErr)
		}
	})
}

// hungCommitter is a member that accepts a connection, and never responds.
type hungCommitter struct{ fakeAsker }

func (hungCommitter) CheckCommit(ctx context.Context) error {
	<-ctx.Done()
	return ctx.Err()
}

// TestCommitThroughBalancer: a member that hangs behind a balancer neither fails nor delays the proof.
func TestCommitThroughBalancer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		facts := healthy()
		facts.Members, facts.Tunnels = nil, []Member{{isTunnel: true}}
		var connections atomic.Int64
		g := &gatherer{Ask: func(string) (Asker, error) {
			if connections.Add(1)%3 == 1 {
				return hungCommitter{}, nil
			}
			return fakeCommitter{}, nil
		}}
		g.askCommit(t.Context(), facts)
		if !facts.Commits || facts.CommitTook > 0 {
			t.Errorf("%v after %v", facts.CommitErr, facts.CommitTook)
		}
	})
}
