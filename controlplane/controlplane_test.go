package controlplane

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/testkit/logs"
	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

func TestMain(m *testing.M) {
	// The tests wait much more than they compute, so more of them run at once than there are cores. -parallel overrides this.
	if err := flag.Set("test.parallel", "4"); err != nil {
		panic(err)
	}
	goleak.VerifyTestMain(m)
}

// cluster has three members in this process, with real sockets and disks.
type cluster struct {
	t       *testing.T
	dir     string
	members [3]*Member
	webhook string        // URL, or ""
	extra   []*Member     // members that were added later, by newcomer
	edit    func(*Config) // changes the config of every member; may be nil
}

func newCluster(t *testing.T) *cluster {
	c := &cluster{t: t, dir: t.TempDir()}
	c.open()
	return c
}

func (c *cluster) open() {
	c.t.Cleanup(func() {
		for i := range c.members {
			c.stop(i)
		}
	})
	for i := range c.members {
		c.start(i)
	}
	wait.For(c.t, "a leader, and every member to be ready and to list the others", func() bool {
		for _, member := range c.members {
			if len(member.first.local.State().Members) < len(c.members) || member.Ready() != nil {
				return false
			}
		}
		return c.leader() != nil
	})
}

func (c *cluster) config(i int) Config {
	config := NewConfig()
	config.Name = fmt.Sprintf("c%d", i+1)
	config.Listen, config.RaftListen = "127.0.0.1:0", "127.0.0.1:0"
	config.DataDir = filepath.Join(c.dir, config.Name)
	config.DNS.Listen = "127.0.0.1:0"
	config.Expect = len(c.members)
	config.PlanDelay, config.Settings.SlotBits = 50*time.Millisecond, api.SlotBitsMin
	config.MemberRoundTrip = 100 * time.Millisecond // a pause of less than a second causes no election
	if c.webhook != "" {
		config.Webhooks, config.WebhookKey = []string{c.webhook}, []byte("0123456789abcdef")
	}
	config.Logger = logs.New(c.t).Logger()
	for _, other := range c.members {
		if other != nil {
			config.Join = append(config.Join, other.APIAddr())
		}
	}
	if c.edit != nil {
		c.edit(&config)
	}
	return config
}

func (c *cluster) start(i int) *Member {
	c.t.Helper()
	member, err := Open(c.config(i))
	if err != nil {
		c.t.Fatal(err)
	}
	c.members[i] = member
	return member
}

func (c *cluster) stop(i int) {
	if c.members[i] == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), wait.Limit)
	defer cancel()
	if err := c.members[i].Close(ctx); err != nil {
		c.t.Errorf("member %d: %v", i, err)
	}
	c.members[i] = nil
}

// member returns a function that returns a member, for sendTo.
func (c *cluster) member(i int) func() *Member { return func() *Member { return c.members[i] } }

func (c *cluster) leader() *Member {
	for _, member := range c.members {
		if member != nil && member.first.local.IsLeader() {
			return member
		}
	}
	return nil
}

// leading returns the leader, and waits for one if needed. On a busy machine the leader may change at any time.
func (c *cluster) leading() (leader *Member) {
	c.t.Helper()
	wait.For(c.t, "a leader", func() bool {
		leader = c.leader()
		return leader != nil
	})
	return leader
}

// send sends a request to the leader; see sendTo.
func (c *cluster) send(method, path string, body, resp any) (status int) {
	c.t.Helper()
	return c.sendTo(c.anyLeader, method, path, body, resp)
}

// sendTo sends a request to a member, decodes the response into resp unless that is nil, and returns the status. Like a
// client, it repeats the request while there is no leader. A POST has an idempotency key, so that it is applied only once.
func (c *cluster) sendTo(member func() *Member, method, path string, body, resp any) (status int) {
	c.t.Helper()
	var headers []string
	if method == http.MethodPost {
		headers = []string{api.HeaderIdempotencyKey + ": " + rand.Text()}
	}
	var content []byte
	wait.For(c.t, "a leader to respond to "+method+" "+path, func() bool {
		target := member()
		if target == nil {
			return false
		}
		var response *http.Response
		response, content = roundTrip(c.t, target, method, path, encodeJSON(c.t, body), headers...)
		status = response.StatusCode
		return status != http.StatusServiceUnavailable
	})
	decodeJSON(c.t, content, resp)
	return status
}

// call sends a request to a member once, decodes the response into resp unless that is nil, and returns the status.
func call(t *testing.T, member *Member, method, path string, body, resp any) int {
	t.Helper()
	response, content := roundTrip(t, member, method, path, encodeJSON(t, body))
	decodeJSON(t, content, resp)
	return response.StatusCode
}

// roundTrip sends a request to a member, with headers given as "Name: value".
func roundTrip(t *testing.T, member *Member, method, path string, body []byte, headers ...string) (*http.Response, []byte) {
	t.Helper()
	request, err := http.NewRequest(method, "http://"+member.APIAddr()+path, bytes.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	for _, header := range headers {
		name, value, _ := strings.Cut(header, ": ")
		request.Header.Set(name, value)
	}
	transport := &http.Transport{DisableKeepAlives: true, DisableCompression: true}
	response, err := (&http.Client{Transport: transport, Timeout: wait.Limit}).Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	content, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return response, content
}

func encodeJSON(t *testing.T, body any) []byte {
	t.Helper()
	if body == nil {
		return nil
	}
	raw, err := json.Marshal(body)
	if err != nil {
		t.Fatal(err)
	}
	return raw
}

func decodeJSON(t *testing.T, content []byte, into any) {
	t.Helper()
	if into == nil {
		return
	}
	if err := json.Unmarshal(content, into); err != nil {
		t.Fatalf("%v in %q", err, content)
	}
}

func registration(id string, port int) api.Registration {
	return api.Registration{ID: api.NodeID(id), Address: fmt.Sprintf("127.0.0.1:%d", port), Lease: api.LeaseNone, OnDown: api.OnDownReset}
}

func TestClusterContinuesWithoutItsLeader(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	for i := range 3 {
		var response api.RegisterResponse
		if status := c.sendTo(c.member(i), "POST", "/v1/nodes", registration(fmt.Sprintf("n%d", i), 1+i), &response); status != http.StatusCreated {
			t.Fatalf("registered through member %d: %d", i, status)
		}
	}
	wait.For(t, "slots on all nodes", func() bool {
		leader := c.leader()
		return leader != nil && len(leader.first.local.State().Slots.Held()) == 3
	})
	before := c.leading().first.local.State()
	for i, member := range c.members {
		if member.first.local.IsLeader() {
			c.stop(i)
			break // another one may be the leader by now
		}
	}
	if after := c.leading().first.local.State(); after.Version().Compare(before.Version()) < 0 {
		t.Fatalf("the version decreased from %s to %s", before.Version(), after.Version())
	}
	if status := c.send("POST", "/v1/nodes", registration("n9", 9), nil); status != http.StatusCreated {
		t.Fatalf("a registration with two members: %d", status)
	}
}

func TestRestartAtOtherAddresses(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.send("POST", "/v1/nodes", registration("n1", 1), nil)
	wait.For(t, "slots", func() bool { l := c.leader(); return l != nil && len(l.first.local.State().Slots.Held()) == 1 })
	before := c.leading().first.local.State()
	for i := range c.members {
		c.stop(i)
	}
	for i := range c.members {
		c.start(i)
	}
	wait.For(t, "a leader on new ports", func() bool { return c.leader() != nil })
	after := c.leading().first.local.State()
	if after.Cluster != before.Cluster || after.Version() != before.Version() || after.History().NewestChange() != before.History().NewestChange() {
		t.Fatalf("after the restart it is %s %s, before it was %s %s", after.Cluster, after.Version(), before.Cluster, before.Version())
	}
}

func TestWipedMemberIsRefused(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	i := 0
	for c.members[i].first.local.IsLeader() {
		i++
	}
	c.stop(i)
	if err := os.RemoveAll(c.config(i).DataDir); err != nil {
		t.Fatal(err)
	}
	member := c.start(i)
	select {
	case <-member.Done():
	case <-time.After(wait.Limit):
		t.Fatal("an empty directory with a known name was not refused")
	}
	if api.CodeOf(member.Err()) != api.CodeMemberNameKnown {
		t.Fatalf("got %v", member.Err())
	}
}

// TestDamagedMemberIsRefused: without its log, a member could elect a leader that lacks entries which it had acknowledged.
// Without its identity, it is unknown which member the log belongs to.
func TestDamagedMemberIsRefused(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := newCluster(t)
	c.stop(0)
	dir := c.config(0).DataDir
	f := func(name string, damage func(path string) error) {
		t.Helper()
		path := filepath.Join(dir, name)
		whole, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if err := damage(path); err != nil {
			t.Fatal(err)
		}
		if member, err := Open(c.config(0)); err == nil {
			_ = member.Close(t.Context())
			t.Errorf("a member with a damaged %s was started", name)
		} else if problem := new(api.Problem); !errors.As(err, &problem) || !strings.Contains(err.Error(), dir) ||
			!strings.Contains(problem.Next, "stead members replace c1 c1 --no-wait") {
			t.Errorf("damaged %s: got %v, %s", name, err, problem.Next)
		}
		if err := os.WriteFile(path, whole, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	f("raft.db", os.Remove)
	f("raft.db", func(path string) error { return os.Truncate(path, 0) })
	f("raft.db", func(path string) error { return os.Truncate(path, 5000) })
	f("raft.db", func(path string) error { return os.WriteFile(path, bytes.Repeat([]byte("x"), 32<<10), 0o600) })
	f("raft.db", func(path string) error { return os.Truncate(path, 12<<10) })
	f("raft.db", func(path string) error {
		info, err := os.Stat(path)
		return errors.Join(err, os.Truncate(path, 8<<10), os.Truncate(path, info.Size())) // all pages from the third are zeros
	})
	f("member.json", os.Remove)
	f("member.json", func(path string) error {
		raw, err := os.ReadFile(path)
		return errors.Join(err, os.WriteFile(path, bytes.Replace(raw, []byte(`"nonce":"`), []byte(`"nonce":"0`), 1), 0o600))
	})
	f("member.json", func(path string) error { return os.WriteFile(path, []byte("{}"), 0o600) })
	f("member.json", func(path string) error { return os.Truncate(path, 5) })
	c.start(0)
	wait.For(t, "the repaired member to find the leader", func() bool { return c.members[0].first.local.HasLeaderContact() })
}

// TestMemberWithJoinFoundsNoClusterAlone: a member that has others to join does not found a cluster without them.
func TestMemberWithJoinFoundsNoClusterAlone(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	config := c.config(0)
	config.DataDir, config.Expect, config.Name = t.TempDir(), 1, "c9"
	if _, err := Open(config); err == nil {
		t.Error("three members to join and one expected member were accepted")
	}
	config.Join = config.Join[:1]
	waiting, err := Open(config)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = waiting.Close(t.Context()) }()
	wait.For(t, "the waiting member to be listed", func() bool {
		var list api.MemberList
		call(t, c.leading(), "GET", "/v1/members", nil, &list)
		return len(list.Members) == 4 && list.Members[3].Stage == api.StageUnlisted && list.Members[3].Name == "c9"
	})
	if waiting.Err() != nil || waiting.first.local.State().Cluster != "" {
		t.Fatalf("got %v in cluster %q", waiting.Err(), waiting.first.local.State().Cluster)
	}
}

// TestTransferByName transfers leadership to each member. On a busy machine a transfer may fail, and is repeated.
func TestTransferByName(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	for round := range 6 {
		name := fmt.Sprintf("c%d", round%3+1)
		wait.For(t, name+" to lead", func() bool {
			if c.leading().config.Name == name {
				return true
			}
			status := c.send("POST", "/v1/leader/transfer", api.LeaderTransfer{To: name}, nil)
			if status != http.StatusNoContent && status != http.StatusConflict {
				t.Fatalf("transfer to %s: %d", name, status)
			}
			return false
		})
	}
}

func TestMemberWithoutAMajority(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := newCluster(t)
	c.stop(1)
	c.stop(2)
	wait.For(t, "the member to lose contact", func() bool { return !c.members[0].first.local.HasLeaderContact() })
	var problem api.Problem
	status := call(t, c.members[0], "GET", "/v1/ring?after=999&wait=30s", nil, &problem)
	if status != http.StatusServiceUnavailable || problem.Code != api.CodeNoLeader {
		t.Fatalf("a poll got %d %+v", status, problem)
	}
	status = call(t, c.members[0], "POST", "/v1/nodes", registration("n1", 1), &problem)
	if status != http.StatusServiceUnavailable || problem.Code != api.CodeNoLeader {
		t.Fatalf("a write got %d %+v", status, problem)
	}
	if status := call(t, c.members[0], "GET", "/v1/nodes?consistency=stale", nil, nil); status != http.StatusOK {
		t.Fatalf("a stale read got %d", status)
	}
}
