//go:build e2e

package e2e

import (
	"context"
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/tests/cluster"
)

// checkHistory: versions are numbered without gaps, every registration that was acknowledged is there, and all members
// return the same history.
func checkHistory(t *testing.T, c *cluster.Cluster, acknowledged map[api.NodeID]api.ChangeID) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), cluster.Timeout)
	defer cancel()
	versions, err := c.Client.Versions(ctx, 0, 1000)
	if err != nil {
		t.Fatal(err)
	}
	for i, version := range versions.Versions {
		if want := versions.Versions[0].Version.Number - uint64(i); version.Version.Number != want {
			t.Fatalf("found version %d, want %d", version.Version.Number, want)
		}
	}
	changes, err := c.Client.Changes(ctx, 0, 1000)
	if err != nil {
		t.Fatal(err)
	}
	byID := map[api.ChangeID]api.Change{}
	for _, change := range changes.Changes {
		byID[change.ID] = change
	}
	for id, change := range acknowledged {
		if byID[change].Node != id {
			t.Errorf("change %d is %q, was acknowledged as register %s", change, byID[change].Cause, id)
		}
	}
	for i := range c.APIs {
		c.Await("all members to return the same", func(ctx context.Context) bool {
			got, err := try(ctx, "GET", "http://"+c.APIs[i]+"/v1/ring/versions?limit=1000&consistency=stale", nil)
			var list api.VersionList
			return err == nil && json.Unmarshal(got.body, &list) == nil && len(list.Versions) > 0 && list.Versions[0] == versions.Versions[0]
		})
	}
}

// TestMembersComeBackElsewhere: three members that are stopped and started on other ports find each other and have the
// same history.
func TestMembersComeBackElsewhere(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.Options{Members: 3})
	c.Static("n1", "127.0.0.1:2001")
	c.Await("slots", func(ctx context.Context) bool {
		cluster, err := c.Client.Cluster(ctx)
		return err == nil && cluster.Unassigned == 0
	})
	history := func() (changes api.ChangeList, versions api.VersionList) {
		ctx, cancel := context.WithTimeout(t.Context(), cluster.Timeout)
		defer cancel()
		changes, err := c.Client.Changes(ctx, 0, 1000)
		if err != nil {
			t.Fatal(err)
		}
		if versions, err = c.Client.Versions(ctx, 0, 1000); err != nil {
			t.Fatal(err)
		}
		return changes, versions
	}
	changesBefore, versionsBefore := history()
	c.RestartMembersElsewhere()
	changesAfter, versionsAfter := history()
	same(t, changesBefore, changesAfter)
	same(t, versionsBefore, versionsAfter)
}

func same(t *testing.T, before, after any) {
	t.Helper()
	was, errWas := json.Marshal(before)
	is, errIs := json.Marshal(after)
	if errWas != nil || errIs != nil || string(was) != string(is) {
		t.Fatalf("history was\n%s\nand is\n%s", was, is)
	}
}

// TestControlPlaneDown: without a control plane proxies keep routing. A restarted proxy and a restarted node continue
// from disk, and all follow the control plane when it is back.
func TestControlPlaneDown(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.Options{RealTimers: true, Members: 3, Proxies: 2, Nodes: 2})
	for i := range 50 {
		if got := must(t, "PUT", kvURL(c.ProxyAddrs[i%2], keyNumber(i)), []byte("value")); got.status != http.StatusCreated {
			t.Fatalf("PUT %d: %d %s", i, got.status, got.body)
		}
	}
	awaitRingOnDisk(t, c, "p1")
	awaitRingOnDisk(t, c, "n1")
	for _, member := range c.Members {
		member.Kill()
	}
	readAll := func(when string) {
		t.Helper()
		for i := range 50 {
			for _, proxy := range c.ProxyAddrs {
				if got := must(t, "GET", kvURL(proxy, keyNumber(i)), nil); got.status != http.StatusOK || string(got.body) != "value" {
					t.Fatalf("%s: GET %d: %d %s", when, i, got.status, got.body)
				}
			}
		}
	}
	readAll("control plane down")
	c.Proxies[0].Kill()
	c.Proxies[0].Start()
	c.Await("the proxy to start from its disk", func(ctx context.Context) bool {
		got, err := try(ctx, "GET", "http://"+c.AdminAddrs[0]+"/readyz", nil)
		return err == nil && got.status == http.StatusOK
	})
	readAll("proxy restarted without a control plane")
	c.Nodes[0].Kill()
	c.Nodes[0].Start()
	c.Await("the node to start from its disk", func(context.Context) bool {
		for i := range 50 { // together, these may need more than the second that Await gives
			got, err := try(t.Context(), "GET", kvURL(c.ProxyAddrs[1], keyNumber(i)), nil)
			if err != nil || got.status != http.StatusOK {
				return false
			}
		}
		return true
	})
	readAll("node restarted without a control plane")
	for _, member := range c.Members {
		member.Start()
	}
	c.Settle()
	c.Static("late", "127.0.0.1:2001")
	c.Settle()
}

// awaitRingOnDisk waits until a proxy or node has saved the current ring, which it does at most once a second.
func awaitRingOnDisk(t *testing.T, c *cluster.Cluster, name string) {
	t.Helper()
	c.Await("the ring on the disk of "+name, func(ctx context.Context) bool {
		current, err := c.Client.Ring(latest(ctx))
		if err != nil {
			return false
		}
		saved, err := os.ReadFile(filepath.Join(c.Dir(name), "ring"))
		if err != nil {
			return false
		}
		view, err := ring.DecodeView(saved)
		return err == nil && view.Table.Version == current.Table.Version
	})
}
