//go:build bench

package bench

import (
	"context"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
)

var (
	directBytes  = flag.Int64("direct-bytes", 1e9, "length of each body, at most 1 GiB")
	directRounds = flag.Int("direct-rounds", 5, "rounds; each transfers one body every way")
)

// directTransfers are the ways of a large body between a client and a service behind a sidecar.
type directTransfers struct {
	*testing.T
	proxy, sidecar *cluster.Process
	url            string
	client         *http.Client
	table          figures
}

// TestDirect transfers large bodies directly between client and node, and through the proxy.
//
// The node is a sidecar with a service in Go. On one machine, less CPU means more MB/s; between machines, the proxy's network is the limit.
func TestDirect(t *testing.T) {
	c := startControl(t)
	sidecar := cluster.Run(t, "sidecar", cluster.Binary(t), "sidecar", "--id", "b1", "--listen", cluster.FreeAddress(t),
		"--public-listen", "127.0.0.1:0", "--control", c.APIs[0], "--upstream", startLargeBodies(t), "--health", "/64")
	from := int64(api.DirectMin)
	if _, err := c.Client.SetCluster(t.Context(), api.SettingsPatch{Direct: &from}); err != nil {
		t.Fatal(err)
	}
	proxy, address := startSteadProxy(t, c, cluster.Binary(t))
	awaitResponses(t, "stead", address)
	d := &directTransfers{T: t, proxy: proxy, sidecar: sidecar, url: "http://" + address, client: &http.Client{
		Transport: &http.Transport{ExpectContinueTimeout: cluster.Timeout, DisableCompression: true, WriteBufferSize: 256 << 10, ReadBufferSize: 256 << 10},
	}}
	c.Await("a direct transfer", func(context.Context) bool { return d.transfer(http.MethodGet, api.DirectYes, api.DirectMin).direct })
	d.table.add("", "way", "MB/s", "CPU ms/GB of the proxy", "of the sidecar")
	for _, method := range []string{http.MethodGet, http.MethodPut} {
		for _, way := range []string{api.DirectYes, api.DirectNo} {
			d.measure(method, way)
		}
	}
	d.table.print(fmt.Sprintf("%d MB in one request, medians of %d", *directBytes/1e6, *directRounds))
}

// startLargeBodies starts a service that reads all that it gets, and sends as many bytes as the path says.
func startLargeBodies(t *testing.T) (address string) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		length, _ := strconv.ParseInt(strings.TrimPrefix(r.URL.Path, "/"), 10, 64)
		if r.Method != http.MethodGet {
			length = 0
		}
		w.Header().Set("Content-Length", strconv.FormatInt(length, 10))
		_, _ = io.CopyN(w, zeros{}, length)
	})}
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(func() { _ = server.Close() })
	return listener.Addr().String()
}

// zeros is an endless body.
type zeros struct{}

func (zeros) Read(p []byte) (int, error) {
	clear(p)
	return len(p), nil
}

// transferred is what one body has cost.
type transferred struct {
	direct                 bool
	seconds                float64
	proxyMillis, sideMilli float64
}

func (d *directTransfers) transfer(method, way string, length int64) (cost transferred) {
	d.Helper()
	target := fmt.Sprintf("%s/%d", d.url, length)
	request, err := http.NewRequestWithContext(d.Context(), method, target, nil)
	if err != nil {
		d.Fatal(err)
	}
	if method == http.MethodPut {
		request.GetBody = func() (io.ReadCloser, error) { return io.NopCloser(io.LimitReader(zeros{}, length)), nil }
		request.Body, _ = request.GetBody()
		request.ContentLength = length
		request.Header.Set("Expect", "100-continue")
	}
	request.Header.Set(benchKeyHeader, "k")
	request.Header.Set(api.HeaderDirect, way)
	proxy, sidecar, began := cpuOf(d, d.proxy.PID()), cpuOf(d, d.sidecar.PID()), time.Now()
	response, err := d.client.Do(request)
	if err != nil {
		d.Fatal(err)
	}
	defer response.Body.Close()
	received, err := io.Copy(io.Discard, response.Body)
	if err != nil || response.StatusCode != http.StatusOK || method == http.MethodGet && received != length {
		d.Fatalf("%s %s: %s, %d bytes, %v", method, target, response.Status, received, err)
	}
	return transferred{
		direct: "http://"+response.Request.URL.Host != d.url, seconds: time.Since(began).Seconds(),
		proxyMillis: float64((cpuOf(d, d.proxy.PID()) - proxy).Milliseconds()), sideMilli: float64((cpuOf(d, d.sidecar.PID()) - sidecar).Milliseconds()),
	}
}

func (d *directTransfers) measure(method, way string) {
	var rates, proxy, sidecar []float64
	size := float64(*directBytes)
	for range *directRounds {
		cost := d.transfer(method, way, *directBytes)
		if cost.direct != (way == api.DirectYes) {
			d.Fatalf("%s with %s: %s: it went the other way", method, api.HeaderDirect, way)
		}
		rates, proxy, sidecar = append(rates, size/1e6/cost.seconds), append(proxy, cost.proxyMillis*1e9/size), append(sidecar, cost.sideMilli*1e9/size)
	}
	names := map[string]string{http.MethodGet: "download", http.MethodPut: "upload", api.DirectYes: "direct", api.DirectNo: "through the proxy"}
	d.table.add(names[method], names[way], fmt.Sprintf("%.0f", middle(rates)), fmt.Sprintf("%.0f", middle(proxy)), fmt.Sprintf("%.0f", middle(sidecar)))
}
