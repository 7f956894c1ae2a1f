//go:build e2e && linux

package damage

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

// snapshotEntries is after how many entries the members make a Raft snapshot.
const snapshotEntries = 30

// memberTrial damages one of three members. Its writes are limits of keys.
type memberTrial struct {
	*trial
	sent  int
	acked []int
}

func limitedKey(number int) string { return fmt.Sprintf("limited%05d", number) }

func tryMembers(base *trial) map[cell]evidence {
	r := &memberTrial{trial: base}
	r.start()
	r.fill()
	r.harmAtMoment()
	refusal := r.await(r.write)
	if r.moment.isAwake() { // a member reads its files only at its start
		r.askDoctor()
		r.victim.stop()
		r.victim.start()
	}
	var served, final []flaw
	r.unsettled = r.await(func() (err error) {
		if !r.victim.hasFailed {
			served, err = r.read(r.victim)
		}
		return err
	})
	if !r.victim.hasFailed && r.unsettled == nil {
		_ = r.c.Client.TransferLeader(r.t.Context(), r.victim.Name) // it may lead already
		refusal = errors.Join(refusal, r.await(r.write))
	}
	r.askDoctor()
	r.checkKinds()
	found := make(map[cell]evidence)
	for _, c := range r.cells {
		found[c] = r.evidenceOf(r.targetOf(c.kind, ""))
	}
	r.victim.stop()
	for _, u := range r.units {
		if u != r.victim {
			final = append(final, r.readSound(u)...)
		}
	}
	for c, e := range found {
		e.lasting, e.final, e.outage = served, final, refusal
		found[c] = e
	}
	return found
}

func (r *memberTrial) start() {
	r.c = cluster.Start(r.t, cluster.Options{Members: 3, Dir: r.disk.Dir, ControlArgs: []string{"--slots", "256", "--member-round-trip", "100ms",
		"--raft-snapshot-interval", "100ms", "--raft-snapshot-threshold", fmt.Sprint(snapshotEntries), "--raft-trailing-logs", "5"}})
	r.c.AwaitMembers()
	for _, p := range r.c.Members {
		r.units = append(r.units, supervised(p, ""))
	}
	r.victim = r.units[0]
	for _, c := range r.cells {
		r.targetOf(c.kind, "")
	}
}

// fill writes until the victim has a snapshot, and some entries after it. Then it gives the victim its role.
func (r *memberTrial) fill() {
	if r.damage == older { // the identity changes only at a start
		r.saveCopies()
		r.victim.stop()
		r.victim.start()
	}
	r.sent = 1000 // the numbers below are for the entries after the snapshot
	for range snapshotEntries {
		r.must(r.await(r.write))
	}
	snapshot := kinds[slices.IndexFunc(kinds, func(k *kind) bool { return k.name == "snapshot" })]
	wait.For(r.t, "a snapshot", func() bool { return len(snapshot.find(r.root(), "")) > 0 })
	r.saveCopies()
	r.sent = 0
	for range 2 * aimedNote {
		r.must(r.await(r.write))
	}
	leader := map[role]int{primary: 0, follower: 1}[r.cells[0].role]
	r.must(r.await(func() error {
		if r.c.Leader() != leader {
			return errors.Join(errors.New("another member leads"), r.c.Client.TransferLeader(r.t.Context(), r.units[leader].Name))
		}
		_, err := r.read(r.victim)
		return err
	}))
	r.checkKinds()
}

func (r *memberTrial) harmAtMoment() {
	switch r.moment {
	case busy:
		var writer sync.WaitGroup
		writer.Go(func() {
			for range snapshotEntries / 3 { // so few that no snapshot replaces the damaged entries
				_ = r.write() // only acknowledged writes count
			}
		})
		r.harm()
		r.during(func(context.Context) { writer.Wait() })
	case stopped:
		r.victim.stop()
		r.harm()
		r.victim.start()
	case powerCut:
		r.cutPower()
		r.harm()
		for _, u := range r.units {
			u.start()
		}
	default:
		r.harm()
	}
}

func (r *memberTrial) write() error {
	ctx, cancel := context.WithTimeout(r.t.Context(), 10*time.Second)
	defer cancel()
	r.sent++
	limit := int64(r.sent)
	_, err := r.c.Client.ChangeLimits(ctx, api.LimitChange{Key: limitedKey(r.sent), Concurrency: &limit})
	if err == nil {
		r.acked = append(r.acked, r.sent)
	}
	return err
}

// read returns what is wrong with a member's own state. It fails until the member has the last write.
func (r *memberTrial) read(u *unit) (flaws []flaw, err error) {
	url := "http://" + r.c.APIs[slices.Index(r.units, u)] + "/v1/keys/limits?consistency=stale"
	request, err := http.NewRequestWithContext(r.t.Context(), http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	var list api.LimitList
	body, err := fetch(request)
	if err == nil {
		err = json.Unmarshal(body, &list)
	}
	if err != nil {
		return nil, err
	}
	lost := slices.DeleteFunc(slices.Clone(r.acked), func(number int) bool {
		return slices.ContainsFunc(list.Keys, func(k api.KeyLimits) bool { return k.Key == limitedKey(number) && k.Own.Concurrency == int64(number) })
	})
	if slices.Contains(lost, r.acked[len(r.acked)-1]) {
		return nil, fmt.Errorf("%s lacks the last write", u.Name)
	}
	if len(lost) > 0 {
		flaws = append(flaws, flaw{theRest, fmt.Sprintf("%s lacks %d of %d acknowledged writes", u.Name, len(lost), len(r.acked))})
	}
	return flaws, nil
}

func (r *memberTrial) readSound(u *unit) (flaws []flaw) {
	err := r.await(r.write)
	if err == nil {
		err = r.await(func() (err error) {
			flaws, err = r.read(u)
			return err
		})
	}
	if err != nil || u.failures > 0 {
		flaws = append(flaws, flaw{theRest, fmt.Sprintf("%s does not work: %v %s", u.Name, err, u.lastWords)})
	}
	return flaws
}
