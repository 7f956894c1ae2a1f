//go:build bench

package bench

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/pace"
)

// simulatedNodes are many nodes in this process. Each registers and then sends a beat every second, over persistent
// connections to all members.
type simulatedNodes struct {
	drivers []*driver
	stop    context.CancelFunc
	all     sync.WaitGroup

	registered, beats, refused atomic.Int64
	// longest is the longest time between two requests of a node, in nanoseconds. On a machine that is too busy for
	// the load, nodes fall silent that should not.
	longest atomic.Int64
}

const (
	connectionsPerMember = 64
	beatPeriod           = time.Second
	beatTTL              = 10 * time.Second
)

// driver is one connection with the nodes that use it.
type driver struct {
	nodes   *simulatedNodes
	address string
	ids     []int
	silent  atomic.Bool // its nodes have vanished

	connection net.Conn
	reader     *bufio.Reader
	sessions   map[int]api.SessionID
	spoke      map[int]time.Time
}

// startNodes starts the nodes; node i uses connection i%len of the drivers.
func startNodes(t *testing.T, apis []string, nodes int) *simulatedNodes {
	ctx, stop := context.WithCancel(t.Context())
	h := &simulatedNodes{stop: stop}
	t.Cleanup(h.end)
	for i := range connectionsPerMember * len(apis) {
		h.drivers = append(h.drivers, &driver{nodes: h, address: apis[i%len(apis)], sessions: make(map[int]api.SessionID), spoke: make(map[int]time.Time)})
	}
	for id := range nodes {
		d := h.drivers[id%len(h.drivers)]
		d.ids = append(d.ids, id)
	}
	for _, d := range h.drivers {
		h.all.Go(func() { d.run(ctx) })
	}
	return h
}

func (h *simulatedNodes) end() {
	h.stop()
	h.all.Wait()
}

// silence stops a share of the nodes: those of the first drivers, which use all members equally.
func (h *simulatedNodes) silence(share float64) (gone int) {
	for _, d := range h.drivers[:int(share*float64(len(h.drivers)))] {
		d.silent.Store(true)
		gone += len(d.ids)
	}
	return gone
}

// run visits its nodes once per period: it registers those that are not registered yet, and sends a beat for the
// others. Each node has its own time in the period.
func (d *driver) run(ctx context.Context) {
	defer d.hangUp()
	for start := time.Now(); ctx.Err() == nil; start = start.Add(beatPeriod) {
		for i, id := range d.ids {
			moment := start.Add(beatPeriod * time.Duration(i) / time.Duration(len(d.ids)))
			if pace.Sleep(ctx, time.Until(moment)) != nil {
				return
			}
			if d.silent.Load() {
				continue
			}
			if err := d.speak(id); err != nil {
				d.nodes.refused.Add(1)
				d.hangUp()
				continue
			}
			d.note(id)
		}
		if late := time.Since(start); late > 2*beatPeriod {
			start = time.Now().Add(-beatPeriod) // missed heartbeats are not sent later
		}
	}
}

// note records the time since a node's previous request.
func (d *driver) note(id int) {
	now := time.Now()
	if last, before := d.spoke[id]; before {
		gap := int64(now.Sub(last))
		for longest := d.nodes.longest.Load(); gap > longest && !d.nodes.longest.CompareAndSwap(longest, gap); {
			longest = d.nodes.longest.Load()
		}
	}
	d.spoke[id] = now
}

func (d *driver) hangUp() {
	if d.connection != nil {
		_ = d.connection.Close()
		d.connection = nil
	}
}

func (d *driver) speak(id int) error {
	if session, known := d.sessions[id]; known {
		status, err := d.post(fmt.Sprintf("/v1/nodes/%s/beat", nodeName(id)), api.Beat{Session: session}, nil)
		if err != nil {
			return err
		}
		if status != http.StatusOK {
			return fmt.Errorf("a beat was answered %d", status)
		}
		d.nodes.beats.Add(1)
		return nil
	}
	var response api.RegisterResponse
	status, err := d.post("/v1/nodes", api.Registration{
		ID: nodeName(id), Address: fmt.Sprintf("10.%d.%d.%d:7500", id>>16, id>>8&255, id&255),
		OnDown: api.OnDownReset, TTL: api.Duration(beatTTL), Nonce: fmt.Sprintf("nonce-%d", id),
	}, &response)
	if err != nil {
		return err
	}
	if status != http.StatusCreated && status != http.StatusOK {
		return fmt.Errorf("a registration was answered %d", status)
	}
	d.sessions[id] = response.Session
	d.nodes.registered.Add(1)
	return nil
}

func nodeName(id int) api.NodeID { return api.NodeID(fmt.Sprintf("node-%05d", id)) }

// post sends a request over the connection and reads the response.
func (d *driver) post(path string, body, resp any) (status int, err error) {
	raw, err := json.Marshal(body)
	if err != nil {
		return 0, err
	}
	if d.connection == nil {
		if d.connection, err = net.Dial("tcp", d.address); err != nil {
			return 0, err
		}
		d.reader = bufio.NewReaderSize(d.connection, 4<<10)
	}
	_ = d.connection.SetDeadline(time.Now().Add(10 * time.Second))
	if _, err := fmt.Fprintf(d.connection, "POST %s HTTP/1.1\r\nHost: bench\r\nContent-Length: %d\r\n\r\n%s", path, len(raw), raw); err != nil {
		return 0, err
	}
	response, err := http.ReadResponse(d.reader, nil)
	if err != nil {
		return 0, err
	}
	defer response.Body.Close()
	if resp == nil || response.StatusCode >= http.StatusBadRequest {
		_, err = io.Copy(io.Discard, response.Body)
		return response.StatusCode, err
	}
	return response.StatusCode, json.NewDecoder(response.Body).Decode(resp)
}
