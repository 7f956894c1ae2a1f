package controlplane

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/controlplane/internal/peers"
	"github.com/stead-io/stead/internal/durable"
	"github.com/stead-io/stead/tests/wait"
)

// TestRecover: one of three members continues alone. The others end when they are started again.
func TestRecover(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	for i := range 2 {
		c.send("POST", "/v1/nodes", registration(fmt.Sprintf("n%d", i), 9000+i), nil)
	}
	wait.For(t, "all to have both nodes", func() bool {
		for _, member := range c.members {
			if len(member.first.local.State().Slots.Held()) != 2 {
				return false
			}
		}
		return true
	})
	before := c.leading().first.local.State()
	config := RecoverConfig{DataDir: filepath.Join(c.dir, "c1"), Name: "c1", Actor: "ann", Logger: slog.New(slog.DiscardHandler)}
	if _, err := Recover(config); !errors.Is(err, durable.ErrLocked) {
		t.Errorf("while the member runs: %v", err)
	}
	for i := range c.members {
		c.stop(i)
	}
	for _, wrong := range []RecoverConfig{
		{DataDir: config.DataDir, Name: "c2", Logger: config.Logger},
		{DataDir: filepath.Join(c.dir, "c9"), Name: "c9", Logger: config.Logger},
		{DataDir: c.dir, Name: "c1", Logger: config.Logger},
	} {
		if _, err := Recover(wrong); err == nil {
			t.Errorf("recovered %+v", wrong)
		}
	}
	config.DryRun = true
	if found, err := Recover(config); err != nil || len(found.Members) != 3 || found.LastIndex < before.Index || found.LastTerm == 0 {
		t.Fatalf("dry run: %+v, %v", found, err)
	}
	config.DryRun = false
	done, err := Recover(config)
	if err != nil || done.To.Generation != 2 || done.Cluster != before.Cluster {
		t.Fatalf("%+v, %v", done, err)
	}
	if note, err := os.ReadFile(filepath.Join(config.DataDir, recoveredName)); err != nil || !strings.Contains(string(note), "previous_members") {
		t.Errorf("%s, %v", note, err)
	}
	alone := c.start(0)
	wait.For(t, "the recovered member to lead", alone.first.local.IsLeader)
	state := alone.first.local.State()
	change, problem := state.History().Change(before.History().NewestChange() + 1)
	if problem != nil || change.Kind != "recover" || !change.Lossy || state.Generation != 2 || len(state.Slots.Held()) != 2 {
		t.Fatalf("history says %+v, %v", change, problem)
	}
	if status := call(t, alone, "POST", "/v1/nodes", registration("n9", 9009), nil); status != 201 {
		t.Errorf("a registration: %d", status)
	}
	for i := 1; i < 3; i++ {
		joining := c.config(i)
		joining.Join = []string{alone.APIAddr()}
		old, err := Open(joining)
		if err != nil {
			t.Fatal(err)
		}
		c.members[i] = old
	}
	for i := 1; i < 3; i++ {
		select {
		case <-c.members[i].Done():
			if err := c.members[i].Err(); !errors.Is(err, peers.ErrRecovered) {
				t.Errorf("member %d ended with %v", i, err)
			}
		case <-time.After(wait.Limit):
			t.Errorf("member %d of the old cluster is still running", i)
		}
	}
	if alone.Err() != nil || !alone.first.local.IsLeader() {
		t.Errorf("the recovered member: %v", alone.Err())
	}
}
