//go:build bench && linux

package bench

import (
	"context"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
)

var (
	neighboursTime  = flag.Duration("neighbours-time", 15*time.Second, "duration of each measurement")
	neighboursLimit = flag.String("neighbours-limit", "20/s", "rate to which the noisy tenant is limited")
)

const (
	quietTenants     = 10
	quietRate        = 5 // requests per second, of each
	noisyRate        = 50 * quietRate
	noisyConnections = 200
	noisyOnset       = 3 * time.Second
)

// TestNeighbours measures what tenants notice of one that sends 50 times as many requests as each of them, and more than the service can
// do. The service has one thread, and needs 5 ms for a request. Requests begin at random times, whatever the responses; the noisy tenant
// has at most 200 in progress. The first seconds of the noise have a row of their own: the node has yet to notice it.
func TestNeighbours(t *testing.T) {
	c, service := startControl(t), cluster.FreeAddress(t)
	_, port, _ := net.SplitHostPort(service)
	cluster.Run(t, "sidecar", cluster.Binary(t), "sidecar", "--id", "n1", "--listen", cluster.FreeAddress(t), "--control", c.APIs[0],
		"--upstream", service, "--", "python3", "testdata/onethread.py", port)
	_, proxy := startSteadProxy(t, c, cluster.Binary(t))
	awaitResponses(t, "stead", proxy)

	var table figures
	table.add("noisy tenant", "neighbours' requests", "p50 ms", "p99 ms", "failed", "noisy served/s", "noisy refused/s")
	measure := func(name, address string, rate float64, onset time.Duration) {
		load := sendTenantsLoad(t, address, rate, onset+*neighboursTime)
		if onset > 0 {
			load.report(&table, fmt.Sprintf("%s, first %v", name, onset), 0, onset)
		}
		load.report(&table, name, onset, onset+*neighboursTime)
	}
	measure("absent", proxy, 0, 0)
	measure("without Stead", service, noisyRate, noisyOnset)
	awaitResponses(t, "stead", proxy) // that load has also delayed the sidecar's health checks
	measure("no limit", proxy, noisyRate, noisyOnset)
	if _, err := c.Client.ChangeLimits(t.Context(), api.LimitChange{Key: "noisy", Rate: new(api.Rate(*neighboursLimit))}); err != nil {
		t.Fatal(err)
	}
	measure("--rate "+*neighboursLimit, proxy, noisyRate, 0)
	table.print(fmt.Sprintf("%d tenants with %d requests/s each, and one with %d, on a service that can do 200", quietTenants, quietRate, noisyRate))
}

// tenantRequest is a request that has ended.
type tenantRequest struct {
	isNoisy     bool
	began, took time.Duration
	status      int // 0: there was no response
}

// tenantsLoad has the requests of one measurement.
type tenantsLoad struct {
	address string
	client  *http.Client
	start   time.Time
	running sync.WaitGroup

	mu    sync.Mutex
	ended []tenantRequest
}

func sendTenantsLoad(t *testing.T, address string, rate float64, duration time.Duration) *tenantsLoad {
	transport := &http.Transport{MaxIdleConnsPerHost: 2 * noisyConnections}
	defer transport.CloseIdleConnections()
	l := &tenantsLoad{address: address, client: &http.Client{Transport: transport, Timeout: time.Minute}, start: time.Now()}
	for i := range quietTenants {
		l.running.Go(func() { l.arrive(t.Context(), fmt.Sprint("quiet-", i), quietRate, duration) })
	}
	if rate > 0 {
		l.running.Go(func() { l.arrive(t.Context(), "noisy", rate, duration) })
	}
	l.running.Wait()
	return l
}

// arrive sends the requests of a tenant, as a Poisson process.
func (l *tenantsLoad) arrive(ctx context.Context, key string, rate float64, duration time.Duration) {
	connections := make(chan struct{}, noisyConnections)
	gap := func() time.Duration { return time.Duration(rand.ExpFloat64() / rate * float64(time.Second)) }
	for due := gap(); due < duration; due += gap() {
		time.Sleep(time.Until(l.start.Add(due)))
		select {
		case connections <- struct{}{}:
		default:
			continue
		}
		l.running.Go(func() {
			status := l.send(ctx, key)
			<-connections
			l.mu.Lock()
			defer l.mu.Unlock()
			l.ended = append(l.ended, tenantRequest{key == "noisy", due, time.Since(l.start) - due, status})
		})
	}
}

func (l *tenantsLoad) send(ctx context.Context, key string) (status int) {
	request, _ := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+l.address, nil) // the address is valid
	request.Header.Set(benchKeyHeader, key)
	response, err := l.client.Do(request)
	if err != nil {
		return 0
	}
	defer response.Body.Close()
	_, _ = io.Copy(io.Discard, response.Body)
	return response.StatusCode
}

// report adds a row for the neighbours' requests that began in a period, and the noisy tenant's that ended in it.
func (l *tenantsLoad) report(table *figures, name string, from, to time.Duration) {
	var took []time.Duration
	failed, noisy := 0, make(map[int]float64)
	for _, r := range l.ended {
		switch ended := r.began + r.took; {
		case r.isNoisy && from <= ended && ended < to:
			noisy[r.status] += 1 / (to - from).Seconds()
		case !r.isNoisy && from <= r.began && r.began < to:
			if took = append(took, r.took); r.status != http.StatusOK {
				failed++
			}
		}
	}
	table.add(name, len(took), milliseconds(quantile(took, 0.5)), milliseconds(quantile(took, 0.99)), failed,
		fmt.Sprintf("%.0f", noisy[http.StatusOK]), fmt.Sprintf("%.0f", noisy[http.StatusTooManyRequests]))
}
