package keysettings_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/archives"
	"github.com/stead-io/stead/internal/control/fsm/clusterinfo"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/internal/control/fsm/tenants"
)

const (
	programName = "p"
	releasesMax = 4
	keyHash     = 10 // in a canary of 50 %, and not in one of 5 %
)

// A cluster is a state of the real control plane. Equal lists of releases share one, and each remembers where its commands lead.
type cluster struct {
	id      int
	state   *fsm.State
	list    api.ProgramList
	program api.Program
	// named has, for each release that is rolled back without data, the one that the operator was shown in its place.
	named [releasesMax + 1]int

	next  map[command]*cluster // nil: the control plane refuses
	known map[string]*cluster
}

// A command is what an operator, a node or a job asks of the control plane.
type command struct {
	do     string
	number int // a release, a share of the keys, or how many fail
}

func newCluster() *cluster {
	const id = "0123456789abcdef0123456789abcdef"
	settings := api.Settings{State: api.StateManaged, Keys: []string{"header:Key"}, NoKey: api.NoKeyReject, Service: "s", SlotBits: 8, Replicas: 1, Hash: api.HashSipHash24, HashKey: id}
	node := api.Registration{ID: "n1", Address: "127.0.0.1:1", Weight: 1, Service: "s", State: api.StateManaged, StoreID: id, Boot: 1, Nonce: "n"}.WithKind(api.KindPerKey)
	node.Meta[api.MetaDeploy] = "true"
	archive := api.ArchiveSettings{URL: "s3://b/p", ID: id[:16], KeyID: id[:16], Keep: api.Duration(time.Hour), Every: api.Duration(time.Second)}
	state, problem := apply(fsm.New(), fsm.Bootstrap{Cluster: id, Settings: settings, Level: clusterinfo.LivesLevel}, ringstate.Register{Registration: node}, archives.EnableArchive{Settings: archive})
	if problem != nil {
		panic(problem)
	}
	return (&cluster{state: state, next: map[command]*cluster{}, known: map[string]*cluster{}}).after("deploy", 100)
}

func apply(state *fsm.State, commands ...fsm.Command) (*fsm.State, *api.Problem) {
	for _, c := range commands {
		var result fsm.Result
		if state, result = state.Preview(c); result.Problem != nil {
			return nil, result.Problem
		}
	}
	return state, nil
}

// after returns the cluster after a command, or nil.
func (c *cluster) after(do string, number int) *cluster {
	next, isKnown := c.next[command{do, number}]
	if !isKnown {
		if state := c.run(do, number); state != nil {
			next = c.successor(state, do, number)
		}
		c.next[command{do, number}] = next
	}
	return next
}

func (c *cluster) run(do string, number int) (state *fsm.State) {
	change := func(state *fsm.State, do api.ReleaseAction, number, share int) *fsm.State {
		program, _ := state.Tenants().Programs().Program(programName)
		asked := api.ReleaseChange{Program: programName, Release: number, Change: program.Release(number).Change, Do: do, Share: share}
		state, _ = apply(state, tenants.ChangeRelease{ReleaseChange: asked})
		return state
	}
	switch do {
	case "deploy":
		variable := api.VariableChange{Env: []string{fmt.Sprint("TOKEN=", c.program.Newest+1)}}
		state, _ = apply(c.state, tenants.StageRelease{Program: programName, Share: number, Command: []string{"app"}, VariableChange: variable})
		if state == nil || c.program.Newest == releasesMax {
			return nil
		}
		return change(state, api.ActivateRelease, c.program.Newest+1, 0)
	case "fail":
		state = c.state
		for tag := range number {
			failure := api.ReleaseFailure{Program: programName, Release: c.program.Newest, Attempt: c.program.Release(c.program.Newest).Attempt, Tag: tag}
			state, _ = apply(state, tenants.ReportRelease{Failure: &failure})
		}
		return state
	case "withdraw", "undo", "failed undo":
		work := api.JobRestore{Undo: do != "withdraw", Rollback: &api.Rollback{Program: programName, Release: number}}
		if state, _ = apply(c.state, tenants.CreateJob{Restore: &work}); state != nil {
			status := map[bool]api.JobStatus{false: api.JobDone, true: api.JobFailed}[do == "failed undo"]
			state, _ = apply(state, tenants.JobProgress{ID: state.Tenants().Jobs()[len(state.Tenants().Jobs())-1].ID, Stopped: true, Status: status})
		}
		return state
	}
	return change(c.state, api.ReleaseAction(do), number, 100)
}

func (c *cluster) successor(state *fsm.State, do string, number int) *cluster {
	next := &cluster{id: len(c.known), state: state, list: state.Tenants().Programs(), named: c.named, next: map[command]*cluster{}, known: c.known}
	next.program, _ = next.list.Program(programName)
	if do == "revert" {
		next.named[number] = c.program.Fallback(number).Number
	}
	releases := slices.Clone(next.program.Releases)
	for i := range next.named {
		if next.program.Release(i).Status != api.ReleaseReverted {
			next.named[i] = 0
		}
	}
	for i := range releases {
		releases[i].Change = 0
	}
	identity, _ := json.Marshal([]any{releases, next.program.Newest, next.named, len(state.Tenants().Jobs())})
	if c.known[string(identity)] == nil {
		c.known[string(identity)] = next
	}
	return c.known[string(identity)]
}

// oldestNamed returns the oldest release that rollbacks without data allow on the data of another one. Each leads to the release that it
// has named, or to a newer one that has run on the data. ran has a bit for each of these.
func (c *cluster) oldestNamed(release int, ran uint8) int {
	oldest := release
	for next := c.named[release]; next > 0 && next < release; next++ {
		if next == c.named[release] || ran&(1<<next) != 0 {
			oldest = min(oldest, c.oldestNamed(next, ran))
		}
	}
	return oldest
}
