//go:build bench && linux

package bench

import (
	"context"
	"flag"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/tests/cluster"
)

var (
	balanceNodes   = flag.String("balance-nodes", "4,10", "numbers of nodes, separated by commas")
	balanceTenants = flag.Int("balance-tenants", 1000, "number of tenants")
	balanceZipf    = flag.Float64("balance-zipf", 0.9, "exponent of Zipf's law")
	balanceRate    = flag.Int("balance-rate", 600, "requests per second to each cluster; a tenth are writes")
	balanceSettle  = flag.Duration("balance-settle", 2*time.Minute, "time after the start, and after the shift")
	balanceSteady  = flag.Duration("balance-steady", time.Minute, "time that is measured after each")
)

const (
	balanceValueSize = 16 << 10
	balanceInFlight  = 256
)

// TestBalance sends the same requests to two clusters at once, with balance=count and balance=load. Tenants get requests by Zipf's law.
// At the shift, other tenants become the busy ones. The load of a node is counted here, by the ring at the time of each request.
func TestBalance(t *testing.T) {
	for text := range strings.SplitSeq(*balanceNodes, ",") {
		nodes, err := strconv.Atoi(text)
		if err != nil || nodes < 2 {
			t.Fatalf("-balance-nodes: %q is no number from 2 on", text)
		}
		t.Run(text, func(t *testing.T) { measureBalance(t, nodes) })
	}
}

func measureBalance(t *testing.T, nodes int) {
	clusters := []*balancedCluster{startBalanced(t, nodes, api.BalanceCount), startBalanced(t, nodes, api.BalanceLoad)}
	var table figures
	table.add("", "balance", "busiest / mean", "busiest slot / mean", "slots moved", "copied MB", "p99 ms", "errors")
	random := rand.New(rand.NewPCG(1, 1))
	for _, phase := range []string{"the start", "the shift"} {
		pick := zipfTenants(random)
		for _, part := range []struct {
			name   string
			length time.Duration
		}{{fmt.Sprintf("%v from %s", *balanceSettle, phase), *balanceSettle}, {fmt.Sprintf("the next %v", *balanceSteady), *balanceSteady}} {
			fmt.Printf("%d nodes: %s\n", nodes, part.name)
			sendBalanced(clusters, random, pick, part.length)
			for _, c := range clusters {
				c.report(&table, part.name)
			}
		}
	}
	table.print(fmt.Sprintf("%d nodes, 2 replicas, %d tenants, exponent %v, %d requests/s", nodes, *balanceTenants, *balanceZipf, *balanceRate))
}

// zipfTenants ranks the tenants at random, and returns a function that picks one.
func zipfTenants(random *rand.Rand) (pick func() string) {
	ranked, sums, sum := random.Perm(*balanceTenants), []float64{}, 0.0
	for rank := range ranked {
		sum += math.Pow(float64(rank+1), -*balanceZipf)
		sums = append(sums, sum)
	}
	return func() string {
		rank, _ := slices.BinarySearch(sums, random.Float64()*sum)
		return tenantKey(ranked[rank])
	}
}

// sendBalanced sends requests at a fixed rate, whatever the responses.
func sendBalanced(clusters []*balancedCluster, random *rand.Rand, pick func() string, length time.Duration) {
	var sending sync.WaitGroup
	turns, began := make(chan struct{}, balanceInFlight), time.Now()
	for i := 0; time.Since(began) < length; i++ {
		time.Sleep(time.Until(began.Add(time.Duration(i) * time.Second / time.Duration(*balanceRate))))
		key, isWrite := pick(), random.IntN(10) == 0
		for _, c := range clusters {
			if i%*balanceRate == 0 {
				sending.Go(c.readRing)
			}
			turns <- struct{}{}
			sending.Go(func() {
				c.request(key, isWrite)
				<-turns
			})
		}
	}
	sending.Wait()
}

// balancedCluster counts the requests to a cluster since its last report.
type balancedCluster struct {
	*cluster.Cluster
	t       *testing.T
	balance api.Balance
	http    *http.Client

	mu     sync.Mutex
	view   *ring.View
	byNode map[ring.NodeIndex]float64
	bySlot map[ring.Slot]float64
	took   []time.Duration
	errors int

	moved  int // up to the last report
	copied uint64
}

func startBalanced(t *testing.T, nodes int, balance api.Balance) *balancedCluster {
	c := &balancedCluster{
		Cluster: cluster.Start(t, cluster.Options{RealTimers: true, Members: 1, Proxies: 1, Nodes: nodes, State: api.StateManaged, Replicas: 2}),
		t:       t, balance: balance, http: &http.Client{Timeout: time.Minute, Transport: &http.Transport{MaxIdleConnsPerHost: balanceInFlight}},
	}
	c.Await("all slots to settle", func(ctx context.Context) bool {
		is, err := c.Client.Cluster(ctx)
		return err == nil && is.Slots[api.SlotSettled] == 1<<is.Settings.SlotBits
	})
	for tenant := range *balanceTenants {
		if err := c.send(http.MethodPut, tenantKey(tenant), balanceValueSize); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := c.Client.SetCluster(t.Context(), api.SettingsPatch{Balance: &balance}); err != nil {
		t.Fatal(err)
	}
	c.readRing()
	c.report(&figures{}, "")
	return c
}

func (c *balancedCluster) readRing() {
	view, err := c.Client.Ring(c.t.Context())
	c.mu.Lock()
	defer c.mu.Unlock()
	if err != nil {
		c.t.Error(err)
	} else if c.view == nil || view.Table.Version.Number > c.view.Table.Version.Number {
		c.view = view
	}
}

// send writes a value of some size, or asks for its size.
func (c *balancedCluster) send(method, key string, size int) error {
	request, _ := http.NewRequest(method, "http://"+c.ProxyAddrs[0]+"/kv/"+key, io.LimitReader(rand.NewChaCha8([32]byte{}), int64(size)))
	if request.ContentLength = int64(size); size == 0 {
		request.Body = http.NoBody
	}
	response, err := c.http.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if body, err := io.ReadAll(response.Body); err != nil || response.StatusCode/100 != 2 {
		return fmt.Errorf("%s %s: status %d, %.200s, %v", method, key, response.StatusCode, body, err)
	}
	return nil
}

func (c *balancedCluster) request(key string, isWrite bool) {
	method, size := http.MethodHead, 0
	if isWrite {
		method, size = http.MethodPut, balanceValueSize
	}
	began := time.Now()
	err := c.send(method, key, size)
	took := time.Since(began)
	c.mu.Lock()
	defer c.mu.Unlock()
	slot := c.view.Slot([]byte(key))
	c.byNode[c.view.Table.Primary(slot)]++
	c.bySlot[slot]++
	if c.took = append(c.took, took); err != nil {
		c.errors++
		c.t.Error(err)
	}
}

// report adds a row, and begins to count again. No request is in progress.
func (c *balancedCluster) report(table *figures, name string) {
	moved, copied := c.moves()
	if len(c.took) > 0 {
		var busiest, busiestSlot float64
		for _, count := range c.byNode {
			busiest = max(busiest, count)
		}
		for _, count := range c.bySlot {
			busiestSlot = max(busiestSlot, count)
		}
		mean := float64(len(c.took)) / float64(len(c.Nodes))
		table.add(name, c.balance, fmt.Sprintf("%.2f", busiest/mean), fmt.Sprintf("%.2f", busiestSlot/mean), moved-c.moved,
			fmt.Sprintf("%.1f", float64(copied-c.copied)/1e6), milliseconds(quantile(c.took, 0.99)), c.errors)
	}
	c.moved, c.copied = moved, copied
	c.byNode, c.bySlot, c.took, c.errors = make(map[ring.NodeIndex]float64), make(map[ring.Slot]float64), nil, 0
}

// moves returns how many slots all rounds have moved, and how many bytes the nodes have copied.
func (c *balancedCluster) moves() (slots int, bytes uint64) {
	history, err := c.Client.Changes(c.t.Context(), 0, 1000)
	nodes, nodesErr := c.Client.Nodes(c.t.Context())
	if err != nil || nodesErr != nil {
		c.t.Fatal(err, nodesErr)
	}
	for _, change := range history.Changes {
		if change.Kind == "balance" {
			slots += change.Progress.Total
		}
	}
	for _, node := range nodes.Nodes {
		if node.Moves != nil {
			bytes += node.Moves.BytesDone
		}
	}
	return slots, bytes
}
