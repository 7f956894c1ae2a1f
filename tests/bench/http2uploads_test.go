//go:build bench && linux

package bench

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/testkit/authority"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/internal/hosts"
	"github.com/stead-io/stead/tests/wait"
)

const (
	farRoundTrip = 100 * time.Millisecond
	farRounds    = 5

	stalledConnections = 1000
	stalledUploads     = 2         // on each connection
	stalledBytes       = 512 << 10 // bytes that the node reads of each, so that its window grows
)

// TestHTTP2Uploads measures uploads of curl from a host that is 100 ms away, in HTTP/1.1 and HTTP/2 by turns, each on a new connection
// with TLS. Then it measures the proxy's memory while the node has stopped reading the uploads of 1,000 connections.
func TestHTTP2Uploads(t *testing.T) {
	if !runIsolated(t, cluster.Binary) {
		return
	}
	network, err := hosts.NewNetwork(1, farRoundTrip, 0, "client", "proxy")
	if err != nil {
		t.Skip(err)
	}
	var stalled atomic.Int64
	proxy := startFarProxy(t, network, startUploadSink(t, network.Address(""), &stalled))
	address := network.Address("proxy") + ":8443"

	var rates figures
	rates.add("MiB", "HTTP/1.1, ms", "HTTP/2, ms", "ratio of the rates")
	for _, size := range []int64{1, 16, 64} {
		times := uploadFromAfar(t, network, address, size<<20)
		rates.add(size, milliseconds(times["1.1"]), milliseconds(times["2"]), fmt.Sprintf("%.2f", times["1.1"].Seconds()/times["2"].Seconds()))
	}
	rates.print("an upload at a round trip of 100 ms, median")

	before := residentOf(t, proxy.PID())
	stallUploads(t, network, address, &stalled)
	metrics, err := metricsAt(network.Address("proxy") + ":8081")
	if err != nil {
		t.Fatal(err)
	}
	var memory figures
	memory.add("connections", "uploads", "budget in use, MiB", "more resident memory, MiB")
	memory.add(stalledConnections, stalled.Load(), int(metrics["stead_proxy_streams_held_bytes"])>>20, residentOf(t, proxy.PID())-before)
	memory.print("stalled uploads in HTTP/2")
}

// startFarProxy starts a member and a proxy on the host "proxy", and returns when the proxy serves a node.
func startFarProxy(t *testing.T, network *hosts.Network, node string) *cluster.Process {
	host, files := network.Address("proxy"), authority.New(t).Files(transport.RoleProxy, "p1")
	start := func(role string, flags ...string) *cluster.Process {
		path, args := network.Command("proxy", append([]string{cluster.Binary(t), role, "--insecure", "--data-dir", t.TempDir()}, flags...)...)
		return cluster.Run(t, role, path, args...)
	}
	start("control", "--listen", host+":7400", "--state", "none", "--no-key", "any", "--plan-delay", "100ms")
	members, err := client.New(client.Config{Members: []string{host + ":7400"}})
	if err != nil {
		t.Fatal(err)
	}
	defer members.Close()
	wait.NoError(t, func() error {
		_, err := members.Register(t.Context(), api.Registration{ID: "n1", Address: node, Lease: api.LeaseNone})
		return err
	})
	proxy := start("proxy", "--control", host+":7400", "--listen", host+":8080", "--admin-listen", host+":8081", "--stream-timeout", "10m",
		"--https-listen", host+":8443", "--client-tls-cert", files.Cert, "--client-tls-key", files.Key)
	wait.For(t, "the proxy to serve", func() bool {
		response, err := http.Head("http://" + host + ":8080/")
		return err == nil && response.Body.Close() == nil && response.StatusCode == http.StatusOK
	})
	return proxy
}

// startUploadSink starts a node that drops what it reads. It stops reading the uploads to /stall, and counts them.
func startUploadSink(t *testing.T, host string, stalled *atomic.Int64) (address string) {
	listener, err := net.Listen("tcp", host+":0")
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{Handler: http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/stall" {
			_, _ = io.Copy(io.Discard, r.Body)
			return
		}
		_, _ = io.CopyN(io.Discard, r.Body, stalledBytes)
		stalled.Add(1)
		<-t.Context().Done()
	})}
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(func() { _ = server.Close() })
	return listener.Addr().String()
}

// uploadFromAfar returns the median time of an upload, by the version of HTTP.
func uploadFromAfar(t *testing.T, network *hosts.Network, address string, size int64) map[string]time.Duration {
	file := filepath.Join(t.TempDir(), "upload")
	if err := os.WriteFile(file, make([]byte, size), 0o600); err != nil {
		t.Fatal(err)
	}
	times := make(map[string][]time.Duration)
	for range farRounds {
		for _, version := range []string{"1.1", "2"} {
			path, args := network.Command("client", "curl", "-ksf", "--noproxy", "*", "--http"+version, "-H", "Expect:", "-T", file,
				"-w", "%{http_version} %{time_total}s", "https://"+address+"/")
			output, err := exec.Command(path, args...).Output()
			seconds, isVersion := strings.CutPrefix(string(output), version+" ")
			took, _ := time.ParseDuration(seconds)
			if err != nil || !isVersion {
				t.Fatalf("the upload in HTTP/%s has failed: %v: %s", version, err, output)
			}
			times[version] = append(times[version], took)
		}
	}
	return map[string]time.Duration{"1.1": quantile(times["1.1"], 0.5), "2": quantile(times["2"], 0.5)}
}

// endlessBody counts the bytes that were read from it.
type endlessBody struct{ sent *atomic.Int64 }

func (b endlessBody) Read(p []byte) (int, error) {
	b.sent.Add(int64(len(p)))
	return len(p), nil
}

// stallUploads returns when none of the uploads can send any more.
func stallUploads(t *testing.T, network *hosts.Network, address string, stalled *atomic.Int64) {
	limit := []string{"sysctl", "-qw", "net.ipv4.tcp_rmem=4096 65536 65536", "net.ipv4.tcp_wmem=4096 65536 65536"} // or sockets take gigabytes
	path, args := network.Command("proxy", limit...)
	if err := errors.Join(exec.Command(limit[0], limit[1:]...).Run(), exec.Command(path, args...).Run()); err != nil {
		t.Fatalf("cannot limit the buffers in the test's namespaces: %v", err)
	}
	var sent atomic.Int64
	var uploads sync.WaitGroup
	t.Cleanup(uploads.Wait)
	for i := range stalledConnections {
		via := &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, Protocols: new(http.Protocols), MaxConnsPerHost: 1}
		via.Protocols.SetHTTP2(true)
		for range stalledUploads {
			request, _ := http.NewRequestWithContext(t.Context(), http.MethodPut, "https://"+address+"/stall", endlessBody{&sent})
			request.ContentLength = 1 << 30
			uploads.Go(func() {
				if response, err := via.RoundTrip(request); t.Context().Err() == nil {
					t.Errorf("an upload has ended: %v, %v", response, err)
				}
			})
		}
		wait.For(t, "the node to stop reading", func() bool { return stalled.Load() == int64(i+1)*stalledUploads })
	}
	for last := int64(0); sent.Load() != last; time.Sleep(time.Second) {
		last = sent.Load()
	}
}
