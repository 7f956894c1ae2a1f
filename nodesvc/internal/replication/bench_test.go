//go:build bench && linux

package replication_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"text/tabwriter"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/testkit/machine"
	"github.com/stead-io/stead/nodesvc/internal/replication"
	"github.com/stead-io/stead/nodesvc/internal/replication/peer"
	"github.com/stead-io/stead/nodesvc/internal/replication/slotlog"
	"github.com/stead-io/stead/tests/cluster"
)

var (
	updating   = flag.Duration("updating", 5*time.Second, "duration of each load")
	recordSize = flag.Int("record", 256, "size of each record, in bytes")
)

const (
	slotBits   = 8
	linkWithin = 10 * time.Second
)

// TestReplication updates slots of one, two and three replicas, each with a log on disk, over loopback. It compares
// them with a file to which the same records are appended and synced one by one.
//
// The nodes run in one process and share one disk. With one replica, a single writer waits for one sync; with more, for the slowest of
// the parallel ones. Many writers share each sync. Every p99 varies with the disk's sync times; medians and CPU are more stable.
func TestReplication(t *testing.T) {
	machine.NoteLoadBefore()
	table := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', tabwriter.AlignRight) // prints nothing before Flush
	fmt.Fprintln(table, "replicas\twriters\tupdates/s\tp50\tp99\tCPU/update\tsyncs alone/s\tp50\tp99\t")
	for _, replicas := range []int{1, 2, 3} {
		engines := startEngines(t, replicas)
		for _, writers := range []int{1, 16, 128} {
			plain := machine.SyncedAppends(t, *recordSize, *updating)
			start, cpuBefore := time.Now(), cpuTime(t)
			got := update(t, engines[0], writers)
			took, cpu := time.Since(start), cpuTime(t)-cpuBefore
			fmt.Fprintf(table, "%d\t%d\t%s\t%v\t%s\t\n", replicas, writers, cells(got, took), cpu/time.Duration(len(got)), cells(plain, *updating))
		}
	}
	fmt.Printf("\nUpdates of %d bytes; milliseconds; CPU of all replicas and the load together\n%s\n", *recordSize, machine.Describe())
	_ = table.Flush() // to stdout
}

// cells returns the rate of a load, and the median and p99 of its latencies in milliseconds.
func cells(latencies []time.Duration, took time.Duration) string {
	slices.Sort(latencies)
	count := len(latencies)
	return fmt.Sprintf("%.0f\t%.1f\t%.1f", float64(count)/took.Seconds(), latencies[count/2].Seconds()*1000, latencies[count*99/100].Seconds()*1000)
}

// cpuTime returns how much CPU time the process has used.
func cpuTime(t *testing.T) time.Duration {
	t.Helper()
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		t.Fatal(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// update has writers update keys of all slots, each waiting for one update before the next. It returns how long each update took.
func update(t *testing.T, engine *replication.Engine, writers int) []time.Duration {
	t.Helper()
	record, latencies := make([]byte, *recordSize), make([][]time.Duration, writers)
	var failed atomic.Pointer[error]
	var all sync.WaitGroup
	start := time.Now()
	for writer := range writers {
		all.Go(func() {
			for i := 0; time.Since(start) < *updating && failed.Load() == nil; i++ {
				began, slot := time.Now(), api.Slot((writer+i*writers)%(1<<slotBits))
				_, err := engine.Update(t.Context(), slot, fmt.Appendf(nil, "%d", writer), func() ([]byte, error) { return record, nil })
				if err != nil {
					failed.CompareAndSwap(nil, &err)
				}
				latencies[writer] = append(latencies[writer], time.Since(began))
			}
		})
	}
	all.Wait()
	if err := failed.Load(); err != nil {
		t.Fatal(*err)
	}
	return slices.Concat(latencies...)
}

// nothing is a service without state, so that only replication is measured.
type nothing struct{}

func (nothing) Apply(api.Slot, []byte) (any, error)   { return nil, nil }
func (nothing) Snapshot(api.Slot, io.Writer) error    { return nil }
func (nothing) Restore(_ api.Slot, r io.Reader) error { _, err := io.Copy(io.Discard, r); return err }
func (nothing) Drop(api.Slot) error                   { return nil }

// settled is a control plane that never changes a slot.
type settled struct{}

func (settled) Propose(context.Context, []api.SlotProposal) (api.ProposalResults, error) {
	return api.ProposalResults{}, errors.New("nothing changes here")
}

// startEngines runs a number of engines that replicate every slot, and waits until the first one serves them.
func startEngines(t *testing.T, replicas int) []*replication.Engine {
	t.Helper()
	feed := api.SlotFeed{
		Cursor: api.SlotCursor{Generation: 1, Index: 2}, Full: true,
		Settings: api.Settings{State: api.StateManaged, Replicas: replicas, SlotBits: slotBits},
	}
	var members []api.Replica
	for i := range replicas {
		id := api.NodeID(fmt.Sprintf("n%d", i+1))
		store := api.StoreID(fmt.Sprintf("%032x", i+1))
		members = append(members, api.Replica{Node: id, Store: store})
		feed.Nodes = append(feed.Nodes, api.SlotNode{ID: id, Address: cluster.FreeAddress(t), Store: store, Status: api.NodeUp})
	}
	var want []api.NodeID
	for _, m := range members {
		want = append(want, m.Node)
	}
	for slot := range api.Slot(1 << slotBits) {
		feed.Slots = append(feed.Slots, api.SlotConfig{Slot: slot, Epoch: 1, Primary: "n1", ISR: members, Want: want})
	}
	var engines []*replication.Engine
	for i, member := range members {
		engines = append(engines, startEngine(t, member, feed.Nodes[i].Address))
	}
	for _, engine := range engines {
		engine.Registered(api.SlotCursor{Generation: 1, Index: 1})
		engine.ApplyConfigs(feed)
	}
	awaitServed(t, engines[0])
	return engines
}

// lateHandler passes messages to the engine, which is opened after the connections.
type lateHandler struct{ peer.Handler }

func startEngine(t *testing.T, self api.Replica, address string) *replication.Engine {
	t.Helper()
	log, err := slotlog.OpenDisk(t.TempDir(), slotlog.DiskOptions{})
	if err != nil {
		t.Fatal(err)
	}
	handler := &lateHandler{}
	network := peer.Open(peer.Config{
		Self:    peer.Hello{Cluster: "00112233445566778899aabbccddeeff", Node: self.Node, Store: self.Store, Nonce: "1", SlotBits: slotBits, State: api.StateManaged},
		Handler: handler,
		Dial: peer.DialHTTP(func(ctx context.Context, _ api.NodeID, address string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", address)
		}),
	})
	engine, err := replication.Open(replication.Config{Self: self, Bits: slotBits, Service: nothing{}, Log: log, Network: network, Control: settled{}})
	if err != nil {
		t.Fatal(err)
	}
	handler.Handler = engine
	serveLinks(t, address, network)
	t.Cleanup(func() { // in reverse order of dependencies
		if err := errors.Join(engine.Close(), network.Close(), log.Close()); err != nil {
			t.Error(err)
		}
	})
	return engine
}

// serveLinks takes the connections of other nodes.
func serveLinks(t *testing.T, address string, network *peer.Manager) {
	t.Helper()
	listener, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{ReadHeaderTimeout: time.Second, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if conn, err := peer.Upgrade(w, r); err == nil {
			network.Accept(conn, "")
		}
	})}
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = server.Serve(listener) // until it is closed
	}()
	t.Cleanup(func() {
		_ = server.Close()
		<-done
	})
}

// awaitServed waits until the engine serves every slot.
func awaitServed(t *testing.T, engine *replication.Engine) {
	t.Helper()
	deadline := time.After(linkWithin)
	for slot := range api.Slot(1 << slotBits) {
		for where := engine.SlotStatus(slot); where.State != replication.Serving; where = engine.SlotStatus(slot) {
			select {
			case <-where.Changed:
			case <-deadline:
				t.Fatalf("slot %d is not served", slot)
			}
		}
	}
}
