package turns

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

const ms = time.Millisecond

// world is a node with a simulated service and clients. It runs in a synctest bubble.
type world struct {
	scheduler *Scheduler // nil: requests go to the service at once
	origin    time.Time
	ctx       context.Context
	clients   sync.WaitGroup

	mu         sync.Mutex
	inProgress map[uint64]int
	latencies  map[uint64][]time.Duration // of the requests that began after warmUp
}

// Keys of a world. Neighbours have the following numbers.
const (
	heavy uint64 = 1 + iota
	other
	neighbour
)

const warmUp, runTime = 3 * time.Second, 20 * time.Second

// simulate runs the clients that start begins, for runTime.
func simulate(t *testing.T, hasTurns bool, start func(*world)) (w *world) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), runTime)
		defer cancel()
		w = &world{origin: time.Now(), ctx: ctx, inProgress: map[uint64]int{}, latencies: map[uint64][]time.Duration{}}
		if hasTurns {
			w.scheduler = New(w.origin)
		}
		start(w)
		w.clients.Wait()
		time.Sleep(2 * tick)
		if s := w.scheduler; s != nil {
			s.mu.Lock()
			defer s.mu.Unlock()
			if s.waiting+len(s.lanes)+s.queue.Len()+s.counted.Len() != 0 || s.isTicking {
				t.Errorf("after all requests: %d wait, %d lanes, %d counted, ticking: %v", s.waiting, len(s.lanes), s.counted.Len(), s.isTicking)
			}
		}
	})
	return w
}

func (w *world) now() time.Duration { return time.Since(w.origin) }

func (w *world) count(key uint64, by int) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.inProgress[key] += by
	return w.inProgress[key]
}

func (w *world) send(key uint64, isSafe bool, serve func()) {
	began := w.now()
	w.count(key, 1)
	if s := w.scheduler; s == nil {
		serve()
	} else {
		ticket, mustWait := s.Enter(key, isSafe, began)
		hasTurn := !mustWait || s.Await(w.ctx, ticket)
		if hasTurn {
			serve()
		}
		s.Leave(ticket, hasTurn, w.count(key, -1), w.now())
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if began >= warmUp && w.ctx.Err() == nil {
		w.latencies[key] = append(w.latencies[key], w.now()-began)
	}
}

// connect starts clients that send one request after another, with a pause.
func (w *world) connect(key uint64, clients int, pause time.Duration, serve func()) {
	for range clients {
		w.clients.Go(func() {
			for w.ctx.Err() == nil {
				w.send(key, true, serve)
				time.Sleep(pause)
			}
		})
	}
}

func (w *world) neighbours(serve func()) {
	for i := range uint64(3) {
		w.connect(neighbour+i, 1, 97*ms+time.Duration(i)*ms, serve)
	}
}

func (w *world) quantile(key uint64, q float64) time.Duration {
	sorted := slices.Sorted(slices.Values(w.latencies[key]))
	if len(sorted) == 0 {
		return runTime
	}
	return sorted[int(q*float64(len(sorted)-1))]
}

// served returns the number of responses after warmUp.
func (w *world) served() (count int) {
	for _, latencies := range w.latencies {
		count += len(latencies)
	}
	return count
}

func constant(d time.Duration) func() time.Duration { return func() time.Duration { return d } }

func exponential(mean time.Duration) func() time.Duration {
	var mu sync.Mutex
	random := rand.New(rand.NewPCG(1, 2))
	return func() time.Duration {
		mu.Lock()
		defer mu.Unlock()
		return time.Duration(random.ExpFloat64() * float64(mean))
	}
}

// threads returns a service with a queue in front of its threads.
func threads(count int, cost func() time.Duration) func() {
	busy := make(chan struct{}, count)
	return func() {
		busy <- struct{}{}
		time.Sleep(cost())
		<-busy
	}
}

func TestNeighboursDoNotWaitBehindACrowd(t *testing.T) {
	f := func(name string, threadCount int, cost func() time.Duration, clients int, limit time.Duration) {
		start := func(w *world) {
			serve := threads(threadCount, cost)
			w.neighbours(serve)
			w.connect(heavy, clients, 0, serve)
		}
		without, with := simulate(t, false, start), simulate(t, true, start)
		t.Logf("%s: p90 %v instead of %v; %d responses instead of %d", name, with.quantile(neighbour, 0.9), without.quantile(neighbour, 0.9), with.served(), without.served())
		if got := with.quantile(neighbour, 0.9); got > limit || without.quantile(neighbour, 0.5) < 2*limit || with.served() < without.served()*9/10 {
			t.Errorf("%s: want a p90 of %v, and as many responses", name, limit)
		}
	}
	f("one thread", 1, constant(5*ms), 200, 50*ms)
	f("few clients", 1, constant(5*ms), 32, 50*ms)
	f("uneven work", 1, exponential(5*ms), 200, 150*ms)
	f("slow thread", 1, constant(30*ms), 50, 500*ms)
	f("pool", 16, constant(50*ms), 400, 200*ms)
	f("uneven pool", 8, exponential(20*ms), 400, 250*ms)
}

func TestBusyKeysGetEqualShares(t *testing.T) {
	w := simulate(t, true, func(w *world) {
		serve := threads(8, constant(20*ms))
		w.connect(heavy, 400, 0, serve)
		w.connect(other, 40, 0, serve)
	})
	if many, few := len(w.latencies[heavy]), len(w.latencies[other]); few < many*8/10 {
		t.Errorf("%d responses for 400 clients, and %d for 40", many, few)
	}
}

func TestNoRequestWaitsWithoutSaturation(t *testing.T) {
	f := func(name string, start func(*world)) {
		if w := simulate(t, true, start); w.scheduler.waited > 0 {
			t.Errorf("%s: %d requests have waited", name, w.scheduler.waited)
		}
	}
	sleep := func(d time.Duration) func() { return func() { time.Sleep(d) } }
	f("a single key", func(w *world) { w.connect(heavy, 200, 0, threads(1, constant(5*ms))) })
	f("slow but concurrent", func(w *world) {
		w.neighbours(sleep(300 * ms))
		w.connect(heavy, 200, 0, sleep(300*ms))
	})
	f("a slow key among fast ones", func(w *world) {
		w.neighbours(sleep(ms))
		w.connect(heavy, 200, 0, sleep(time.Second))
	})
	f("a lock for each key", func(w *world) {
		w.neighbours(sleep(5 * ms))
		w.connect(heavy, 200, 0, threads(1, constant(5*ms)))
	})
	f("long polls", func(w *world) {
		w.neighbours(sleep(ms))
		w.connect(heavy, 1, 700*ms, sleep(ms))
		wait := exponential(3 * time.Second)
		w.connect(heavy, 300, 0, func() { time.Sleep(wait()) })
	})
	f("slow but concurrent, with one fast request", func(w *world) {
		w.neighbours(sleep(4 * time.Second))
		for range 40 {
			w.connect(heavy, 1, 0, sleep(4*time.Second))
			time.Sleep(100 * ms)
		}
		w.send(heavy, false, sleep(ms))
	})
}

// These services look saturated, and the controller finds out that they are not.
func TestAMistakeCostsLittle(t *testing.T) {
	f := func(name string, clients int, cost func(now time.Duration) time.Duration) {
		start := func(w *world) {
			serve := func() { time.Sleep(cost(w.now())) }
			w.connect(neighbour, 1, 5*time.Second, serve)
			w.connect(heavy, clients, 0, serve)
		}
		without, with := simulate(t, false, start), simulate(t, true, start)
		t.Logf("%s: %d responses instead of %d; %d have waited", name, with.served(), without.served(), with.scheduler.waited)
		if with.served() < without.served()*85/100 {
			t.Errorf("%s: too few responses", name)
		}
	}
	uneven := exponential(300 * ms)
	f("uneven", 32, func(time.Duration) time.Duration { return uneven() })
	f("becomes slow", 50, func(now time.Duration) time.Duration {
		if now < warmUp {
			return 20 * ms
		}
		return 200*ms + uneven()/10
	})
}

func TestRequestsThatWaitForOneAnother(t *testing.T) {
	var met atomic.Bool
	simulate(t, true, func(w *world) {
		serve := threads(1, constant(5*ms))
		w.neighbours(serve)
		w.connect(heavy, 200, 0, serve)
		time.Sleep(warmUp)
		var arrived atomic.Int32
		all := make(chan struct{})
		for range 100 {
			w.clients.Go(func() {
				w.send(other, false, func() {
					if arrived.Add(1) == 100 {
						met.Store(w.now() < warmUp+3*time.Second)
						close(all)
					}
					select {
					case <-all:
					case <-w.ctx.Done():
					}
				})
			})
		}
	})
	if !met.Load() {
		t.Error("the service has not got all requests within 3 s")
	}
}

func TestASilentServiceGetsAllRequests(t *testing.T) {
	var arrived atomic.Int32
	simulate(t, true, func(w *world) {
		work := threads(1, constant(5*ms))
		serve := func() {
			if w.now() < warmUp {
				work()
				return
			}
			arrived.Add(1)
			<-w.ctx.Done()
		}
		w.neighbours(serve)
		w.connect(heavy, 200, 0, serve)
		time.Sleep(warmUp + time.Second)
		if got := arrived.Load(); got != 203 || w.scheduler.waited == 0 {
			t.Errorf("the service has %d of 203 requests", got)
		}
	})
}

func TestNoAllocationsWithoutAWindow(t *testing.T) {
	s, now := New(time.Now()), time.Duration(0)
	if got := testing.AllocsPerRun(1000, func() {
		now += 5 * ms
		ticket, _ := s.Enter(uint64(now), true, now)
		s.Leave(ticket, true, 100, now+ms)
	}); got != 0 {
		t.Errorf("%v allocations", got)
	}
}
