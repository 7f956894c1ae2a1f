//go:build bench && linux

package bench

import (
	"flag"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/tests/cluster"
)

var watchRounds = flag.Int("watch-rounds", 100, "TestWatch: changes for each watcher")

// watchPause is the time between two turns. Four of them are longer than the time for which members collect changes after the first.
const watchPause = 60 * time.Millisecond

// watchedSystem is a system with one watcher. seen gets the time at which it has learned of a change.
type watchedSystem struct {
	change func(number int) error
	seen   chan time.Time
	times  []time.Duration
}

// TestWatch measures the time from the request for a change at the leader until a watcher has it: a long poll for the ring beside
// etcd's watch, at the leader and at a follower. Each of the four has three members of its own, and they take turns.
func TestWatch(t *testing.T) {
	all := []*watchedSystem{watchRing(t, true), watchEtcd(t, true), watchRing(t, false), watchEtcd(t, false)}
	for round := range *watchRounds {
		for _, w := range all {
			time.Sleep(watchPause)
			for len(w.seen) > 0 {
				<-w.seen
			}
			began := time.Now()
			if err := w.change(round); err != nil {
				t.Fatal(err)
			}
			w.times = append(w.times, (<-w.seen).Sub(began))
		}
	}
	var table figures
	table.add("watcher at", "Stead p50", "p99", "etcd p50", "p99", "ratio of p50")
	for i, place := range []string{"the leader", "a follower"} {
		ours, peer := all[2*i].times, all[2*i+1].times
		table.add(place, milliseconds(quantile(ours, .5)), milliseconds(quantile(ours, .99)), milliseconds(quantile(peer, .5)),
			milliseconds(quantile(peer, .99)), fmt.Sprintf("%.2f", float64(quantile(ours, .5))/float64(quantile(peer, .5))))
	}
	table.print(fmt.Sprintf("Milliseconds until a watcher has a change, of %d changes", *watchRounds))
}

// watchRing changes the address of a static node.
func watchRing(t *testing.T, atLeader bool) *watchedSystem {
	c := cluster.Start(t, cluster.Options{RealTimers: true, Members: 3})
	c.Static("s1", "127.0.0.1:1")
	c.Settle()
	clientOf := func(member int) *client.Client {
		one, err := client.New(client.Config{Members: []string{c.APIs[member%len(c.APIs)]}})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(one.Close)
		return one
	}
	leader, watcher := clientOf(c.Leader()), clientOf(c.Leader())
	if !atLeader {
		watcher = clientOf(c.Leader() + 1)
	}
	w := &watchedSystem{seen: make(chan time.Time, 16), change: func(number int) error {
		_, err := leader.Register(t.Context(), api.Registration{ID: "s1", Address: fmt.Sprint("127.0.0.1:", 2+number), Lease: api.LeaseNone})
		return err
	}}
	var watching sync.WaitGroup
	watching.Go(func() { _ = watcher.Watch(t.Context(), nil, func(*ring.View) { w.seen <- time.Now() }) }) // until the test ends
	t.Cleanup(watching.Wait)
	<-w.seen
	return w
}

// watchEtcd changes the value of a key.
func watchEtcd(t *testing.T, atLeader bool) *watchedSystem {
	s, err := runEtcd(t)
	if err != nil {
		t.Skip(err)
	}
	key, address := []byte("ring"), etcdLeader(t, s.metrics)
	leader := dialEtcd(t, address)
	if !atLeader {
		address = s.metrics[(slices.Index(s.metrics, address)+1)%len(s.metrics)]
	}
	stream, err := dialEtcd(t, address).NewStream(t.Context(), &grpc.StreamDesc{ServerStreams: true, ClientStreams: true}, "/etcdserverpb.Watch/Watch")
	if err == nil {
		err = stream.SendMsg(protoFields(protoFields(key)))
	}
	if err != nil {
		t.Fatal(err)
	}
	w := &watchedSystem{seen: make(chan time.Time, 16), change: func(number int) error {
		return leader.Invoke(t.Context(), "/etcdserverpb.KV/Put", protoFields(key, fmt.Append(nil, number)), new([]byte))
	}}
	var watching sync.WaitGroup
	watching.Go(func() {
		for stream.RecvMsg(new([]byte)) == nil {
			w.seen <- time.Now()
		}
	})
	t.Cleanup(watching.Wait)
	<-w.seen // the watch is created
	return w
}
