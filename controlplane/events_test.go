package controlplane

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

// readEvents returns the IDs and causes of a number of events from one member.
func readEvents(t *testing.T, member *Member, after api.EventID, count int) (ids []string) {
	t.Helper()
	one, err := client.New(client.Config{Members: []string{member.APIAddr()}})
	if err != nil {
		t.Fatal(err)
	}
	defer one.Close()
	ctx, cancel := context.WithTimeout(t.Context(), wait.Limit)
	defer cancel()
	_ = one.Events(ctx, after, func(event api.Event) {
		if ids = append(ids, event.ID.String()+" "+event.Change.Cause); len(ids) == count {
			cancel()
		}
	})
	if len(ids) < count {
		t.Fatalf("got only %d events: %v", len(ids), ids)
	}
	return ids
}

func TestMembersSendTheSameEvents(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	for i := range 3 {
		c.sendTo(c.member(i), "POST", "/v1/nodes", registration("n"+string(rune('1'+i)), 1+i), nil)
	}
	wait.For(t, "slots on all nodes, known to all members", func() bool {
		for _, member := range c.members {
			if len(member.first.local.State().Slots.Held()) != 3 || len(member.first.local.State().History().Pending()) > 0 {
				return false
			}
		}
		return true
	})
	start := api.EventID{Generation: 1}
	want := readEvents(t, c.members[0], start, 4) // the founding, and three registrations
	for _, member := range c.members[1:] {
		if got := readEvents(t, member, start, 4); !slices.Equal(got, want) {
			t.Errorf("one member sends %v, another %v", want, got)
		}
	}
	halfway, _ := api.ParseEventID(strings.Fields(want[1])[0])
	if got := readEvents(t, c.members[2], halfway, 2); !slices.Equal(got, want[2:]) {
		t.Errorf("after %s: got %v, want %v", halfway, got, want[2:])
	}
}

func TestWebhookAcrossAChangeOfLeader(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	var mu sync.Mutex
	var received []api.Event
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var event api.Event
		body, _ := io.ReadAll(r.Body)
		if err := json.Unmarshal(body, &event); err != nil || r.Header.Get(api.HeaderSignature) == "" {
			t.Errorf("got %q, %v", body, err)
		}
		mu.Lock()
		defer mu.Unlock()
		received = append(received, event)
	}))
	defer receiver.Close()
	c := &cluster{t: t, dir: t.TempDir(), webhook: receiver.URL}
	c.open()
	changes := map[api.ChangeID]bool{}
	change := func(method, path string, body any) {
		t.Helper()
		var response api.ChangeResponse
		if status := c.send(method, path, body, &response); status/100 != 2 {
			t.Fatalf("%s %s: %d", method, path, status)
		}
		changes[response.Change] = true
	}
	wait.For(t, "the webhook's first index in the log", func() bool { return hasDelivered(c.leading(), 0) })
	change("POST", "/v1/nodes", registration("n1", 1))
	change("POST", "/v1/nodes", registration("n2", 2))
	for i, member := range c.members {
		if member.first.local.IsLeader() {
			c.stop(i)
			break
		}
	}
	wait.For(t, "another leader", func() bool { return c.leader() != nil })
	change("POST", "/v1/nodes/n1/drain", nil)
	change("POST", "/v1/nodes/n1/undrain", nil)
	wait.For(t, "all changes at the receiver", func() bool {
		mu.Lock()
		defer mu.Unlock()
		done := map[api.ChangeID]bool{}
		for _, event := range received {
			done[event.Change.ID] = done[event.Change.ID] || event.Change.Status == api.ChangeDone
		}
		for id := range changes {
			if !done[id] {
				return false
			}
		}
		return true
	})
	// Without changes the log must not grow.
	leader := c.leading()
	wait.For(t, "the progress of the last event in the log", func() bool { return hasDelivered(leader, newestEvent(leader)) })
	before := leader.first.local.State().Index
	time.Sleep(2500 * time.Millisecond) // in this time the progress is recorded several times
	if after := leader.first.local.State().Index; after != before {
		t.Errorf("%d log entries were written without any change", after-before)
	}
}

// newestEvent returns the log index of the newest event.
func newestEvent(member *Member) (newest uint64) {
	for _, change := range member.first.local.State().History().Events(api.EventID{Generation: 1}) {
		newest = max(newest, change.Updated)
	}
	return newest
}

// hasDelivered reports whether the log records that a webhook has received all events up to an index.
func hasDelivered(member *Member, index uint64) bool {
	for _, progress := range member.first.local.State().Deliveries() {
		if progress.Index >= index {
			return true
		}
	}
	return false
}

func TestInvalidDiffsOfChanges(t *testing.T) {
	t.Parallel()
	l := newLone(t, nil)
	f := func(query string, status int, code api.Code) {
		t.Helper()
		response, content := l.send("GET", "/v1/ring/diff?"+query, "")
		var problem api.Problem
		if err := json.Unmarshal(content, &problem); err != nil || response.StatusCode != status || problem.Code != code {
			t.Errorf("%s: got %d %s, want %d %s", query, response.StatusCode, content, status, code)
		}
	}
	f("change=c99", 404, api.CodeChangeUnknown)
	f("change=x", 400, api.CodeInvalid)
	f("change=", 400, api.CodeInvalid)
	f("change=1&from=1", 400, api.CodeInvalid)
}

// TestDiffOfAChange: the diff of a change has exactly the slots that the change moved.
func TestDiffOfAChange(t *testing.T) {
	t.Parallel()
	l := newLone(t, nil)
	send := func(method, path, body string) api.ChangeID {
		t.Helper()
		response, content := l.send(method, path, body)
		var changed api.ChangeResponse
		if err := json.Unmarshal(content, &changed); err != nil || response.StatusCode/100 != 2 {
			t.Fatalf("%s %s: %d %s", method, path, response.StatusCode, content)
		}
		wait.For(t, "the plan", func() bool { return len(l.first.local.State().History().Pending()) == 0 })
		return changed.Change
	}
	f := func(id api.ChangeID) {
		t.Helper()
		response, content := l.send("GET", fmt.Sprintf("/v1/ring/diff?change=%d", id), "")
		var diff api.RingDiff
		if err := json.Unmarshal(content, &diff); err != nil || response.StatusCode != 200 {
			t.Fatalf("change %d: %d %s", id, response.StatusCode, content)
		}
		change, problem := l.first.local.State().History().Change(id)
		if problem != nil || diff.Moved != change.Progress.Done || diff.To != change.Last {
			t.Errorf("change %d (%s) moved %d slots up to %s; its diff shows %d up to %s", id, change.Kind, change.Progress.Done, change.Last, diff.Moved, diff.To)
		}
	}
	first := send("POST", "/v1/nodes", `{"id":"n1","address":"127.0.0.1:1","lease":"none","on_down":"reset"}`)
	second := send("POST", "/v1/nodes", `{"id":"n2","address":"127.0.0.1:2","lease":"none","on_down":"reset"}`)
	drain := send("POST", "/v1/nodes/n1/drain", "")
	undrain := send("POST", "/v1/nodes/n1/undrain", "")
	rebalance := send("POST", "/v1/ring/rebalance", "")
	for _, id := range []api.ChangeID{first, second, drain, undrain, rebalance} {
		if id > 0 {
			f(id)
		}
	}
}

// TestStoppingMemberEndsStreams: a member that stops ends its event streams with a comment.
func TestStoppingMemberEndsStreams(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	browser := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	var response *http.Response
	wait.NoError(t, func() (err error) {
		if response, err = browser.Get("http://" + c.members[0].APIAddr() + "/v1/events"); err != nil || response.StatusCode == http.StatusOK {
			return err
		}
		_ = response.Body.Close()
		return errors.New(response.Status)
	})
	defer response.Body.Close()
	c.stop(0)
	rest, err := io.ReadAll(response.Body)
	if err != nil || !strings.Contains(string(rest), "\n: this member is stopping\n") {
		t.Errorf("the stream ended with %q, %v", rest, err)
	}
}
