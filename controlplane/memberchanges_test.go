package controlplane

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

// newcomer opens a member that is not a founder.
func (c *cluster) newcomer(name, dir string, edit func(*Config)) *Member {
	c.t.Helper()
	config := c.config(0)
	config.Name, config.DataDir, config.Expect = name, dir, 0
	if edit != nil {
		edit(&config)
	}
	member, err := Open(config)
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() { _ = member.Close(c.t.Context()) })
	c.extra = append(c.extra, member)
	return member
}

// listed returns the leader's list of members by name. It waits for a leader.
func (c *cluster) listed() map[string]api.Member {
	c.t.Helper()
	var leader *Member
	wait.For(c.t, "a leader", func() bool {
		leader = c.anyLeader()
		return leader != nil
	})
	members := make(map[string]api.Member)
	for _, member := range leader.first.members.MemberList().Members {
		members[member.Name] = member
	}
	return members
}

// find returns the index of the founder that is the leader, or of one that is not.
func (c *cluster) find(leads bool) (found int) {
	c.t.Helper()
	wait.For(c.t, "a leader", func() bool {
		leader := c.leader()
		for i, member := range c.members {
			if leader != nil && (member == leader) == leads {
				found = i
				return true
			}
		}
		return false
	})
	return found
}

// anyLeader returns the leader, a founder or not, or nil.
func (c *cluster) anyLeader() *Member {
	if leader := c.leader(); leader != nil {
		return leader
	}
	for _, member := range c.extra {
		if member.first.local.IsLeader() {
			return member
		}
	}
	return nil
}

// expect sends a request to the leader, and checks the status and problem code of the response.
func (c *cluster) expect(status int, code api.Code, method, path string, body any) {
	c.t.Helper()
	var problem api.Problem
	var response any
	if code != "" {
		response = &problem
	}
	if got := c.send(method, path, body, response); got != status || problem.Code != code {
		c.t.Fatalf("%s %s %v: got %d %s %s, want %d %s", method, path, body, got, problem.Code, problem.Detail, status, code)
	}
}

// awaitEnd waits until a member has ended, and checks the reason.
func awaitEnd(t *testing.T, member *Member, code api.Code) {
	t.Helper()
	select {
	case <-member.Done():
	case <-time.After(wait.Limit):
		t.Fatalf("member %s is still running", member.config.Name)
	}
	if api.CodeOf(member.Err()) != code {
		t.Fatalf("member %s ended with %v, want %s", member.config.Name, member.Err(), code)
	}
}

// TestLeaderIsReplaced replaces the leader with a new member. The old member ends, and its directory is refused from then on.
// A new directory can have its name.
func TestLeaderIsReplaced(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.expect(http.StatusCreated, "", "POST", "/v1/nodes", registration("n1", 1))
	i := c.find(true)
	old := c.members[i]
	fourth := c.newcomer("c4", t.TempDir(), nil)
	c.expect(http.StatusAccepted, "", "POST", "/v1/members", api.MemberAdd{Name: "c4", Replaces: old.config.Name})
	awaitEnd(t, old, api.CodeNotAMember)
	wait.For(t, "the new member to vote", func() bool {
		members := c.listed()
		return len(members) == 3 && members["c4"].Stage == api.StageVoter && len(fourth.first.local.State().RequestedMembers) == 0
	})
	if fourth.first.local.State().Nodes.Get("n1") == nil {
		t.Fatal("the new member lacks a registration")
	}
	config := c.config(i)
	c.stop(i)
	c.members[i] = c.openWith(config)
	awaitEnd(t, c.members[i], api.CodeNotAMember)
	c.stop(i)
	wait.For(t, "the name to be free", func() bool { return len(fourth.first.local.State().Members) == 3 })
	again := c.newcomer(config.Name, t.TempDir(), nil)
	c.expect(http.StatusAccepted, "", "POST", "/v1/members", api.MemberAdd{Name: config.Name})
	wait.For(t, "the member with the old name to vote", func() bool {
		member := c.listed()[config.Name]
		return member.ID == again.first.local.ID() && member.Stage == api.StageVoter
	})
}

func (c *cluster) openWith(config Config) *Member {
	c.t.Helper()
	member, err := Open(config)
	if err != nil {
		c.t.Fatal(err)
	}
	return member
}

// TestWipedMemberIsReplaced: a member with an empty directory can only have its old name if an operator requested the
// replacement, before or after the member was started.
func TestWipedMemberIsReplaced(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for _, order := range []string{"requested first", "started first"} {
		t.Run(order, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t)
			i := c.find(false)
			name := c.members[i].config.Name
			ask := api.MemberAdd{Name: name, Replaces: name}
			c.expect(http.StatusConflict, api.CodeMemberAlive, "POST", "/v1/members", ask)
			c.stop(i)
			if err := os.RemoveAll(c.config(i).DataDir); err != nil {
				t.Fatal(err)
			}
			if order == "started first" {
				awaitEnd(t, c.start(i), api.CodeMemberNameKnown)
				c.stop(i)
			}
			wait.For(t, "the member to count as dead", func() bool { return !c.listed()[name].Alive })
			c.expect(http.StatusConflict, api.CodeMemberNameKnown, "POST", "/v1/members", api.MemberAdd{Name: name})
			c.expect(http.StatusAccepted, "", "POST", "/v1/members", ask)
			c.expect(http.StatusAccepted, "", "POST", "/v1/members", ask) // repeated
			c.expect(http.StatusConflict, api.CodeMemberBusy, "POST", "/v1/members", api.MemberAdd{Name: "c9", Replaces: name})
			fresh := c.start(i)
			wait.For(t, "the new directory to vote", func() bool {
				leader := c.anyLeader()
				if leader == nil || len(leader.first.members.MemberList().Members) != 3 {
					return false
				}
				member := c.listed()[name]
				return member.ID == fresh.first.local.ID() && member.Stage == api.StageVoter
			})
			wait.For(t, "the name to belong to the new directory", func() bool {
				for _, known := range c.members[(i+1)%3].first.local.State().Members {
					if known.Name == name {
						return known.ID == fresh.first.local.ID()
					}
				}
				return false
			})
		})
	}
}

// TestRemovalKeepsAMajority: a removal is refused if the remaining members would have no live majority.
func TestRemovalKeepsAMajority(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := newCluster(t)
	i := c.find(false)
	dead, alive := c.members[i].config.Name, c.members[(i+1)%3].config.Name
	c.expect(http.StatusNotFound, api.CodeMemberUnknown, "DELETE", "/v1/members/c9", nil)
	c.expect(http.StatusBadRequest, api.CodeInvalid, "POST", "/v1/members", api.MemberAdd{Name: "not a name"})
	c.expect(http.StatusNotFound, api.CodeMemberUnknown, "POST", "/v1/members", api.MemberAdd{Name: "c4", Replaces: "c9"})
	c.expect(http.StatusAccepted, "", "POST", "/v1/members", api.MemberAdd{Name: "c4"})
	if member := c.listed()["c4"]; member.Stage != api.StageAwaited || member.Note == "" {
		t.Fatalf("got %+v", member)
	}
	c.expect(http.StatusNoContent, "", "DELETE", "/v1/members/c4", nil)
	c.stop(i)
	wait.For(t, "the member to count as dead", func() bool { return !c.listed()[dead].Alive })
	c.expect(http.StatusConflict, api.CodeQuorumAtRisk, "DELETE", "/v1/members/"+alive, nil)
	c.expect(http.StatusNoContent, "", "DELETE", "/v1/members/"+dead, nil)
	wait.For(t, "two members", func() bool { return len(c.listed()) == 2 })
	// A leader first transfers leadership, and the next leader removes it.
	old := c.leading()
	c.expect(http.StatusNoContent, "", "DELETE", "/v1/members/"+old.config.Name, nil)
	awaitEnd(t, old, api.CodeNotAMember)
	wait.For(t, "another leader", func() bool { leader := c.leader(); return leader != nil && leader != old })
	c.expect(http.StatusConflict, api.CodeLastMember, "DELETE", "/v1/members/"+c.leading().config.Name, nil)
}

// TestRemovalDistrustsOldReports: a member has just ended, and its last report still counts. Without the other follower, the leader
// could never commit again.
func TestRemovalDistrustsOldReports(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := newCluster(t)
	leader := c.find(true)
	ended, sound := (leader+1)%3, c.members[(leader+2)%3].config.Name
	wait.For(t, "a report", func() bool { return c.listed()[c.members[ended].config.Name].Alive })
	c.stop(ended)
	c.expect(http.StatusConflict, api.CodeQuorumAtRisk, "DELETE", "/v1/members/"+sound, nil)
	wait.For(t, "three members, with their names", func() bool { return len(c.listed()) == 3 && len(c.leading().first.local.State().Members) == 3 })
}

// TestNewcomerGetsASnapshot: a new member gets a snapshot if the leader's log no longer has the first entries.
func TestNewcomerGetsASnapshot(t *testing.T) {
	t.Parallel()
	c := &cluster{t: t, dir: t.TempDir(), edit: func(config *Config) {
		config.SnapshotInterval, config.SnapshotThreshold, config.TrailingLogs = 200*time.Millisecond, 10, 5
	}}
	c.open()
	for i := range 60 {
		c.expect(http.StatusCreated, "", "POST", "/v1/nodes", registration(fmt.Sprintf("n%d", i), 1+i))
	}
	wait.For(t, "snapshots", func() bool {
		leader := c.leader()
		if leader == nil {
			return false
		}
		found, err := os.ReadDir(filepath.Join(leader.config.DataDir, "snapshots"))
		return err == nil && len(found) > 0
	})
	dir := t.TempDir()
	fourth := c.newcomer("c4", dir, nil)
	c.expect(http.StatusAccepted, "", "POST", "/v1/members", api.MemberAdd{Name: "c4"})
	wait.For(t, "the new member to vote", func() bool { return c.listed()["c4"].Stage == api.StageVoter })
	wait.For(t, "its state", func() bool { return fourth.first.local.State().Index == c.members[0].first.local.State().Index })
	if got := len(fourth.first.local.State().Nodes.List()); got != 60 {
		t.Fatalf("the new member has %d nodes", got)
	}
	if found, err := os.ReadDir(filepath.Join(dir, "snapshots")); err != nil || len(found) == 0 {
		t.Fatalf("it received no snapshot: %v", err)
	}
}

// TestDeadMemberIsRemovedAutomatically: with MemberDeadAfter, the leader removes the fourth member after it has died.
func TestDeadMemberIsRemovedAutomatically(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := &cluster{t: t, dir: t.TempDir(), edit: func(config *Config) { config.MemberDeadAfter = memberDeadAfterMin }}
	c.open()
	fourth := c.newcomer("c4", t.TempDir(), nil)
	c.expect(http.StatusAccepted, "", "POST", "/v1/members", api.MemberAdd{Name: "c4"})
	wait.For(t, "the new member to vote", func() bool { return c.listed()["c4"].Stage == api.StageVoter })
	wait.For(t, "the request to be fulfilled", func() bool { return len(c.members[0].first.local.State().RequestedMembers) == 0 })
	if err := fourth.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	start := time.Now()
	wait.For(t, "its removal", func() bool { return len(c.listed()) == 3 })
	if took := time.Since(start); took < memberDeadAfterMin/2 {
		t.Fatalf("removed after only %v", took)
	}
	wait.For(t, "its name to be free", func() bool { return len(c.members[0].first.local.State().Members) == 3 })
}

// TestMembersOfTwoClusters: a member that is restarted with the --join of another cluster stays in its own cluster. Neither
// cluster lists the other's members, or concludes from their messages that one of its own was removed.
func TestMembersOfTwoClusters(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := newCluster(t)
	config := c.config(0)
	config.Name, config.DataDir, config.Join, config.Expect = "b1", t.TempDir(), nil, 1
	lone := c.openWith(config)
	wait.For(t, "the other cluster", func() bool { return lone.first.local.IsLeader() })
	cluster := lone.first.local.State().Cluster
	if err := lone.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	config.Join, config.Expect = []string{c.members[0].APIAddr()}, 0
	lone = c.openWith(config)
	defer func() { _ = lone.Close(t.Context()) }()
	wait.For(t, "it to lead its own", func() bool { return lone.first.local.IsLeader() })
	var problem api.Problem
	message := api.Peers{Self: lone.first.local.directory.Message().Self}
	if status := call(t, c.members[0], "POST", "/v1/peers", message, &problem); status != http.StatusConflict || problem.Code != api.CodeWrongCluster {
		t.Fatalf("got %d %+v", status, problem)
	}
	if lone.Err() != nil || lone.first.local.State().Cluster != cluster || len(lone.first.members.Members()) != 1 || len(c.listed()) != 3 {
		t.Fatalf("got %v in cluster %s with %d members beside %d", lone.Err(), lone.first.local.State().Cluster, len(lone.first.members.Members()), len(c.listed()))
	}
}
