//go:build linux

package twin

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"time"
)

// trial is one run of a sequence, with keys that the twins have not seen before.
type trial struct {
	*twins
	habits  map[string]habit
	prefix  string               // of all keys
	keys    []string             // whose databases the steps have touched
	jobs    map[place]bool       // a job has written there last
	jobEnds map[place]time.Time  // when a job has last written there
	undone  map[string]time.Time // when a write to a key was last refused as garbage
	created map[place]bool       // the service has created a database there, for another node
	excused map[string]bool      // keys about whose files the cluster may warn
	placed  map[string]bool      // keys that have had a request since slots last moved
	done    int                  // steps that have begun
}

// place is where a node's service has the files of a key.
type place struct {
	node *node
	key  string
}

// try runs a sequence. It returns how many steps it has begun, and a *difference, or another error if the twins are of no further use.
func (w *twins) try(q sequence, habits []habit) (steps int, err error) {
	w.trials++
	r := &trial{twins: w, habits: map[string]habit{}, prefix: w.keyPrefix(),
		jobs: map[place]bool{}, jobEnds: map[place]time.Time{}, undone: map[string]time.Time{}, created: map[place]bool{},
		placed: map[string]bool{}, excused: map[string]bool{}}
	for _, h := range habits {
		r.habits[h.Name] = h
	}
	for err == nil && r.done < len(q) {
		switch {
		case w.isLarge:
			err = r.runLarge(q[r.done])
		case w.hasFiles():
			err = r.runWithFiles(q[r.done])
		default:
			err = r.run(nextBatch(q[r.done:]))
		}
	}
	if err == nil {
		err = r.compareAll()
	}
	r.deleteKeys()
	return r.done, err
}

func (w *twins) keyPrefix() string { return fmt.Sprintf("k%04dx", w.trials) }

// nextBatch returns the first steps that run at the same time. They have different keys, and only the last one has a fault.
func nextBatch(q sequence) sequence {
	size := 1
	for size < len(q) && q[0].route == byParallel && q[size].route == byParallel && q[size-1].fault == noFault &&
		!slices.ContainsFunc(q[:size], func(s step) bool { return s.key == q[size].key }) {
		size++
	}
	return q[:size]
}

// run runs steps at the same time, and then the fault of the last one.
func (r *trial) run(batch sequence) error {
	last := batch[len(batch)-1]
	if last.fault != noFault && last.fault != back {
		if err := r.fault(back, nil); err != nil {
			return err
		}
	}
	var actions []*action
	for _, s := range batch {
		r.done++
		a, err := r.prepare(s)
		if err != nil {
			return err
		}
		actions = append(actions, a)
	}
	var sending sync.WaitGroup
	for _, a := range actions {
		sending.Go(func() { r.send(a) })
	}
	sending.Wait()
	return r.finish(actions)
}

// finish injects the fault and judges the responses. A kill comes first, unless the sidecar has yet to warn.
func (r *trial) finish(actions []*action) error {
	last := actions[len(actions)-1]
	isKilledFirst := last.fault == kill && last.job == nil && r.expectation(last) == expectEqual
	if isKilledFirst {
		if err := r.fault(kill, r.primaryOf(last.key)); err != nil {
			return err
		}
	}
	for _, a := range actions {
		if err := r.judge(a); err != nil {
			return err
		}
	}
	if isKilledFirst {
		return nil
	}
	return r.fault(last.fault, r.primaryOf(last.key))
}

func (r *trial) fault(f fault, n *node) error {
	switch f {
	case noFault:
		return nil
	case kill:
		if err := r.awaitJobs(n); err != nil {
			return err
		}
	}
	clear(r.placed)
	if f == back {
		return r.bringBack()
	}
	return r.inject(f, n)
}

// awaitJobs returns when what jobs have written on a node is replicated. Until then a kill may lose it, but no other fault.
func (r *trial) awaitJobs(n *node) error {
	for _, key := range r.keys {
		if where := (place{n, key}); r.jobs[where] && r.primaryOf(key) == n {
			delete(r.jobs, where)
			if err := r.touch(key); err != nil {
				return err
			}
		}
	}
	return nil
}

// awaitPlaced returns when a key's files are on its node. A write that comes while they arrive may be refused.
func (r *trial) awaitPlaced(key string) error {
	if r.placed[key] {
		return nil
	}
	r.placed[key] = true
	return r.touch(key)
}

// touch sends a request that uses no file.
func (r *trial) touch(key string) error {
	if got := r.throughProxy(call{action: "nothing"}.withKey(key)); got.status != http.StatusOK {
		return differs("refused", "a request for %q that uses no file got %v", key, got)
	}
	return nil
}

// deleteKeys keeps later trials as quick as the first one. After a difference, the cluster may not be able to.
func (r *trial) deleteKeys() {
	for _, key := range r.keys {
		remove := call{action: "delete-key", query: url.Values{"owner": {key}}}
		remove.send(r.alone.address)
		remove.withKey(key).send(r.cluster.ProxyAddrs[0])
	}
}
