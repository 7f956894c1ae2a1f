package dataplane

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/dataplane/internal/forward"
	"github.com/stead-io/stead/tests/wait"
)

// never is a time limit of the proxy that no test reaches: the test would fail first.
const never = 10 * wait.Limit

// expiring is a time limit that a test lets expire. Even on a busy machine, the steps before that take less.
const expiring = time.Second

// quiet is how long nothing must arrive before a response counts as complete.
const quiet = 300 * time.Millisecond

// testRules are the key rules of the tests' cluster.
var testRules = []string{"header:X-Shard-Key", "path:/kv/{key}", "query:tenant"}

// ringOf returns a ring in which node s mod n holds slot s. All slots have the same epoch.
func ringOf(t testing.TB, number uint64, epoch api.Epoch, nodes ...ring.Node) *ring.View {
	t.Helper()
	return viewOf(t, number, func(table *ring.Table) {
		table.Nodes = nodes
		for slot := range table.Epochs {
			if len(nodes) > 0 {
				table.Epochs[slot] = epoch
				table.Owners[slot] = ring.NodeIndex(slot % len(nodes))
			}
		}
	}, func(*api.Settings) {})
}

func viewOf(t testing.TB, number uint64, edit func(*ring.Table), set func(*api.Settings)) *ring.View {
	t.Helper()
	table := ring.NewTable(api.ClusterID(strings.Repeat("c1", 16)), 8, 1)
	table.Version = api.Version{Generation: 1, Number: number}
	table.Previous = number - 1
	edit(table)
	settings := api.Settings{
		Service: "test", State: api.StateNone, Keys: testRules, NoKey: api.NoKeyReject,
		SlotBits: 8, Replicas: 1, Hash: api.HashSipHash24, HashKey: strings.Repeat("0f", 16),
	}
	set(&settings)
	view, err := ring.NewView(settings, table)
	if err != nil {
		t.Fatal(err)
	}
	return view
}

func up(id, address string) ring.Node {
	return ring.Node{ID: api.NodeID(id), Address: address, Status: ring.StatusUp}
}

// fakeControl is a control plane in memory.
type fakeControl struct {
	mu       sync.Mutex
	view     *ring.View
	changed  chan struct{} // closed when there is a newer view
	beats    []api.ProxyBeat
	beatSent chan struct{} // gets a token for each beat, until it is full

	beatTime  time.Duration // that a beat takes; see ProxyBeat
	beatError error         // of every beat
	orders    api.ProxyBeatResponse

	passCaches func(api.PassedCaches) (api.PassedCachesResponse, error)
}

func newFakeControl(view *ring.View) *fakeControl {
	return &fakeControl{view: view, changed: make(chan struct{}), beatSent: make(chan struct{}, 1024)}
}

func (c *fakeControl) current() (*ring.View, <-chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.view, c.changed
}

// publish replaces the ring.
func (c *fakeControl) publish(view *ring.View) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.view = view
	close(c.changed)
	c.changed = make(chan struct{})
}

func (c *fakeControl) Ring(context.Context) (*ring.View, error) {
	view, _ := c.current()
	if view == nil {
		return nil, errNoMember
	}
	return view, nil
}

func (c *fakeControl) Watch(ctx context.Context, have *ring.View, onView func(*ring.View)) error {
	for {
		view, changed := c.current()
		if view != nil && (have == nil || view.Table.Version.Compare(have.Table.Version) > 0) {
			have = view
			onView(view)
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// ProxyBeat takes beatTime, and fails if that is more than the share of one of three members.
func (c *fakeControl) ProxyBeat(ctx context.Context, _ api.ProxyID, beat api.ProxyBeat) (api.ProxyBeatResponse, error) {
	if limit, bounded := ctx.Deadline(); bounded && time.Until(limit)/3 < c.beatTime {
		<-ctx.Done()
		return api.ProxyBeatResponse{}, ctx.Err()
	}
	time.Sleep(c.beatTime)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.beats = append(c.beats, beat)
	select {
	case c.beatSent <- struct{}{}:
	default:
	}
	response := c.orders
	response.Version = beat.Version
	return response, c.beatError
}

func (c *fakeControl) PassCaches(_ context.Context, _ api.ProxyID, passed api.PassedCaches) (api.PassedCachesResponse, error) {
	if c.passCaches == nil {
		return api.PassedCachesResponse{}, nil
	}
	return c.passCaches(passed)
}

func (c *fakeControl) Close() {}

// received returns the beats so far.
func (c *fakeControl) received() []api.ProxyBeat {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.beats)
}

// awaitBeat waits for a beat that satisfies a condition.
func (c *fakeControl) awaitBeat(t *testing.T, want func(api.ProxyBeat) bool) {
	t.Helper()
	deadline := time.After(wait.Limit)
	for seen := 0; ; {
		c.mu.Lock()
		beats := c.beats[seen:]
		seen = len(c.beats)
		c.mu.Unlock()
		if slices.ContainsFunc(beats, want) {
			return
		}
		select {
		case <-c.beatSent:
		case <-deadline:
			t.Fatal("the proxy did not send the expected beat")
		}
	}
}

// start opens a proxy with a ring, and closes it at the end of the test. Unless edited, the proxy adds no headers about
// clients, so that tests can compare requests byte by byte.
func start(t testing.TB, view *ring.View, edit ...func(*Config)) (*Proxy, *fakeControl) {
	t.Helper()
	fake := newFakeControl(view)
	return startWith(t, fake, edit...), fake
}

// startWith is start for a control plane that the test has prepared.
func startWith(t testing.TB, fake control, edit ...func(*Config)) *Proxy {
	t.Helper()
	config := NewConfig()
	config.ID, config.Listen, config.AdminListen = "p1", "127.0.0.1:0", "127.0.0.1:0"
	config.Trail = forward.ForwardingConfig{}
	config.StreamTimeout = never // the default would end what a test waits for
	config.Mux = MuxOff          // most nodes in these tests are a rawNode
	for _, change := range edit {
		change(&config)
	}
	if config.Logger == nil {
		config.Logger = discard
	}
	proxy, err := open(config, fake)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), wait.Limit)
		defer cancel()
		if err := proxy.Close(ctx); err != nil && !errors.Is(err, context.DeadlineExceeded) && !errors.Is(err, context.Canceled) {
			t.Errorf("cannot close: %v", err)
		}
	})
	return proxy
}

// patient sets the time limits of requests so high that only a test that hangs reaches them, however slow the machine is.
// Bodies may have any rate.
func patient(c *Config) {
	c.Deadline, c.HeadTimeout, c.StreamTimeout, c.IdleTimeout, c.UpstreamIdle = never, never, never, never, never
	c.RateMin = 0
}

// received is a request that a node has received.
type received struct {
	raw  string // its bytes
	body string
	err  error // set if the body was cut short
}

// recordedLog is a log handler that keeps entries from a level on, with their attributes.
type recordedLog struct {
	level slog.Level

	mu      sync.Mutex
	entries []string
}

func (l *recordedLog) set(config *Config) { config.Logger = slog.New(l) }

func (l *recordedLog) Enabled(_ context.Context, level slog.Level) bool { return level >= l.level }
func (l *recordedLog) WithAttrs([]slog.Attr) slog.Handler               { return l }
func (l *recordedLog) WithGroup(string) slog.Handler                    { return l }

func (l *recordedLog) Handle(_ context.Context, record slog.Record) error {
	text := record.Message
	record.Attrs(func(attr slog.Attr) bool {
		text += " " + attr.String()
		return true
	})
	l.mu.Lock()
	defer l.mu.Unlock()
	l.entries = append(l.entries, text)
	return nil
}

// take returns the entries and removes them.
func (l *recordedLog) take() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	entries := l.entries
	l.entries = nil
	return entries
}

// dial connects a client.
func dial(t testing.TB, proxy *Proxy) net.Conn {
	t.Helper()
	conn, err := net.Dial("tcp", proxy.Addr())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	_ = conn.SetDeadline(time.Now().Add(wait.Limit))
	return conn
}

// talk sends bytes and returns everything that arrives until the proxy closes the connection, or sends nothing for a while.
func talk(t testing.TB, proxy *Proxy, data string) (got string, closed bool) {
	t.Helper()
	return talkFor(t, proxy, data, "")
}

// talkFor is talk, but waits longer for data that does not yet end with last.
func talkFor(t testing.TB, proxy *Proxy, data, last string) (got string, closed bool) {
	t.Helper()
	conn := dial(t, proxy)
	if _, err := io.WriteString(conn, data); err != nil {
		t.Fatal(err)
	}
	return listenFor(t, conn, last)
}

// listen reads until the proxy closes the connection, or sends nothing for a while. After "Connection: close" it waits
// for the end.
func listen(t testing.TB, conn net.Conn) (got string, closed bool) {
	t.Helper()
	return listenFor(t, conn, "")
}

// listenFor is listen, but waits longer for data that does not yet end with last.
func listenFor(t testing.TB, conn net.Conn, last string) (got string, closed bool) {
	t.Helper()
	const steps = 10 // of quiet; a stall of the machine counts as only one
	var all []byte
	buffer := make([]byte, 32<<10)
	for delay, left := wait.Limit, 1; left > 0; {
		_ = conn.SetReadDeadline(time.Now().Add(delay))
		n, err := conn.Read(buffer)
		all = append(all, buffer[:n]...)
		switch {
		case errors.Is(err, os.ErrDeadlineExceeded):
			left--
		case err != nil:
			return string(all), err == io.EOF
		case bytes.Contains(all, []byte("\r\nConnection: close\r\n")) || !bytes.HasSuffix(all, []byte(last)):
			delay, left = wait.Limit, 1
		default:
			delay, left = quiet/steps, steps
		}
	}
	return string(all), false
}

// ask sends bytes and parses one response with net/http.
func ask(t testing.TB, proxy *Proxy, data string) (*http.Response, string) {
	t.Helper()
	conn := dial(t, proxy)
	if _, err := io.WriteString(conn, data); err != nil {
		t.Fatal(err)
	}
	return readResponse(t, bufio.NewReader(conn))
}

func readResponse(t testing.TB, reader *bufio.Reader) (*http.Response, string) {
	t.Helper()
	response, err := http.ReadResponse(reader, nil)
	if err != nil {
		t.Fatal(err)
	}
	body, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return response, string(body)
}

// routeHeaders returns the header lines that the proxy adds for a key.
func routeHeaders(view *ring.View, key string) string {
	slot, epoch, node, _ := view.Locate([]byte(key))
	return nodeHeaders(view, node.ID) + fmt.Sprintf("Stead-Key: %s\r\nStead-Slot: %d\r\nStead-Epoch: %d\r\n", api.EncodeKey([]byte(key)), slot, epoch)
}

// nodeHeaders returns the header lines that say which node a request is for.
func nodeHeaders(view *ring.View, node api.NodeID) string {
	return fmt.Sprintf("Stead-Cluster: %s\r\nStead-Node: %s\r\n", view.Table.Cluster, node)
}

// keyAt returns a key that a node holds.
func keyAt(view *ring.View, node string) string {
	for i := 0; ; i++ {
		key := fmt.Sprint("k", i)
		if _, _, holder, _ := view.Locate([]byte(key)); holder.ID == api.NodeID(node) {
			return key
		}
	}
}

// unlessLate runs an attempt that only succeeds if it is quicker than a fixed timer of the proxy. If the attempt fails after
// that time, as it can on a busy machine, it is repeated.
func unlessLate(t *testing.T, timer time.Duration, attempt func() error) {
	t.Helper()
	wait.NoError(t, func() error {
		began := time.Now()
		err := attempt()
		if err != nil && time.Since(began) < timer {
			t.Fatal(err)
		}
		return err
	})
}

// DomainUpdate lists no hosts.
func (c *fakeControl) DomainUpdate(context.Context, api.ProxyID, api.Version) (update api.DomainUpdate, _ error) {
	if view, _ := c.current(); view != nil {
		update.Cluster = view.Table.Cluster
	}
	return update, nil
}

// valueOf returns the first service's counter or gauge stead_proxy_NAME, or -1.
func valueOf(proxy *Proxy, name string) int {
	families, _ := proxy.first.handler.Gatherer().Gather()
	for _, family := range families {
		if family.GetName() == "stead_proxy_"+name {
			return int(family.Metric[0].GetCounter().GetValue() + family.Metric[0].GetGauge().GetValue())
		}
	}
	return -1
}
