//go:build linux

package floating

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/stead-io/stead/tests/internal/hosts"
)

// SampleInterval is how often a Watch reads the addresses of all hosts.
const SampleInterval = 5 * time.Millisecond

// Watch reads which hosts have an address on their interfaces.
type Watch struct {
	address netip.Addr
	names   []string
	places  []int // a descriptor of each host's namespace
	done    chan struct{}
	running sync.WaitGroup

	mu      sync.Mutex
	holders []string
	counts  Counts
	err     error
}

// Counts are those of moments.
type Counts struct {
	None, One, Two int // how many hosts had the address
	PauseMax       time.Duration
}

// NewWatch watches some hosts.
func NewWatch(address netip.Addr, names ...string) (*Watch, error) {
	w := &Watch{address: address, names: names, done: make(chan struct{})}
	for _, name := range names {
		place, err := unix.Open("/run/netns/"+name, unix.O_RDONLY|unix.O_CLOEXEC, 0)
		if err != nil {
			return nil, fmt.Errorf("cannot watch the addresses of %s: %w", name, err)
		}
		w.places = append(w.places, place)
	}
	w.running.Go(w.run)
	return w, nil
}

func (w *Watch) run() {
	hosts.Prioritize() // its thread ends with the goroutine, because it leaves its namespace
	ticker := time.NewTicker(SampleInterval)
	defer ticker.Stop()
	for last := time.Now(); ; {
		select {
		case <-w.done:
			return
		case <-ticker.C:
		}
		holders, err := w.sample()
		w.mu.Lock()
		w.holders, w.err = holders, cmp.Or(w.err, err)
		switch len(holders) {
		case 0:
			w.counts.None++
		case 1:
			w.counts.One++
		default:
			w.counts.Two++
		}
		w.counts.PauseMax = max(w.counts.PauseMax, time.Since(last))
		last = time.Now()
		w.mu.Unlock()
	}
}

// sample returns the hosts that have the address at the same moment. They are read one after the other: the address may move meanwhile.
func (w *Watch) sample() ([]string, error) {
	first, err := w.read()
	if len(first) < 2 || err != nil {
		return first, err
	}
	again, err := w.read()
	return slices.DeleteFunc(first, func(name string) bool { return !slices.Contains(again, name) }), err
}

func (w *Watch) read() (holders []string, err error) {
	for i, place := range w.places {
		if err := unix.Setns(place, unix.CLONE_NEWNET); err != nil {
			return nil, err
		}
		list, err := net.InterfaceAddrs()
		if err != nil {
			return nil, err
		}
		if slices.ContainsFunc(list, func(a net.Addr) bool { return a.(*net.IPNet).IP.Equal(w.address.AsSlice()) }) {
			holders = append(holders, w.names[i])
		}
	}
	return holders, nil
}

// Holders returns the hosts that have the address now.
func (w *Watch) Holders() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.holders
}

// Counts returns the counts since the start.
func (w *Watch) Counts() (Counts, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.counts, w.err
}

// Close ends the watch.
func (w *Watch) Close() {
	close(w.done)
	w.running.Wait()
	for _, place := range w.places {
		_ = unix.Close(place)
	}
}
