//go:build bench && linux

package bench

import (
	"cmp"
	"context"
	"crypto/tls"
	"flag"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stead-io/stead/internal/http/socket"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

var (
	tcpRounds = flag.Int("tcp-rounds", 7, "rounds; each measures every proxy with every load")
	tcpTime   = flag.Duration("tcp-time", 400*time.Millisecond, "duration of each measurement")
	tcpOnly   = flag.String("tcp-only", "", "only the loads whose name has this text")
	tcpBeside = flag.String("tcp-beside", "", "other builds of stead to measure, separated by commas")
)

const roleEcho = "echo"

func init() {
	if os.Getenv(roleVariable) == roleEcho {
		echoMain()
	}
}

// tcpLoad has clients that send a message, and wait for its echo.
type tcpLoad struct {
	name              string
	connections, size int
	isNew             bool // each message is a TLS hello, on a new connection
}

var tcpLoads = []tcpLoad{
	{"new connections", 16, 0, true},
	{"small messages", 64, 64, false},
	{"small messages", 1, 64, false},
	{"bulk", 4, 1 << 20, false},
}

// TestTCP measures the CPU time of proxies that route by the server name in a TLS hello, in turns within each round. Each may use one core.
// The clients send real hellos with 256 names, and the servers send back whatever they get. So no process spends time on TLS.
//
// HAProxy runs twice: with its defaults, and with splice and pipes of Stead's size. The ratio is to the one that takes less in each round.
func TestTCP(t *testing.T) {
	var servers []string
	for i := range backendCount {
		servers = append(servers, cluster.FreeAddress(t))
		cluster.Run(t, fmt.Sprint("echo-", i+1), "env", "GOMAXPROCS=1", roleVariable+"="+roleEcho, backendVariable+"="+servers[i], os.Args[0])
	}
	all := []running{startTCPHAProxy(t, "haproxy", "", servers), startTCPHAProxy(t, "haproxy, splice", "option splice-request\n  option splice-response", servers)}
	all = append(all, startTCPStead(t, servers)...)
	hellos := recordHellos(256)
	for _, proxy := range all {
		wait.NoError(t, func() error { return echoOnce(proxy.address, hellos[0]) })
	}
	var table figures
	table.add("load", "connections", "bytes", "proxy", "echoes/s", "CPU µs/echo", "CPU/best haproxy")
	for _, load := range tcpLoads {
		if strings.Contains(load.name, *tcpOnly) {
			load.compare(t, all, hellos, &table)
		}
	}
	table.print(fmt.Sprintf("TCP proxies on one core's worth each, medians of %d rounds of %v", *tcpRounds, *tcpTime))
}

// compare measures the proxies, of which the first two are HAProxy.
func (l tcpLoad) compare(t *testing.T, all []running, hellos [][]byte, table *figures) {
	rates, cpus := make([][]float64, len(all)), make([][]float64, len(all))
	var best []float64
	for round := range *tcpRounds {
		for turn := range all {
			i := (turn + round) % len(all)
			measured := l.measure(t, all[i], hellos)
			rates[i], cpus[i] = append(rates[i], float64(measured.Requests)/measured.Elapsed.Seconds()), append(cpus[i], measured.cpuEach())
		}
		best = append(best, min(cpus[0][round], cpus[1][round]))
	}
	for i, proxy := range all {
		table.add(l.name, l.connections, cmp.Or(l.size, len(hellos[0])), proxy.name, fmt.Sprintf("%.0f", median(rates[i])),
			fmt.Sprintf("%.1f", median(cpus[i])), fmt.Sprintf("%.2f", medianRatio(cpus[i], best)))
	}
}

func (l tcpLoad) measure(t *testing.T, proxy running, hellos [][]byte) loadFigures {
	var echoes atomic.Int64
	var isOver atomic.Bool
	var clients sync.WaitGroup
	for i := range l.connections {
		clients.Go(func() {
			err := l.runClient(proxy.address, hellos[i:], func() bool {
				echoes.Add(1)
				return !isOver.Load()
			})
			if err != nil {
				t.Errorf("%s, %s: %v", proxy.name, l.name, err)
			}
		})
	}
	time.Sleep(turnWarm)
	began, used, before := time.Now(), cpuNanoseconds(proxy.pids()), echoes.Load()
	time.Sleep(*tcpTime)
	measured := loadFigures{Elapsed: time.Since(began), CPU: cpuNanoseconds(proxy.pids()) - used, Requests: echoes.Load() - before}
	isOver.Store(true)
	clients.Wait()
	return measured
}

// runClient calls goesOn after each echo.
func (l tcpLoad) runClient(address string, hellos [][]byte, goesOn func() bool) error {
	for i := 0; l.isNew; i++ {
		err := echoOnce(address, hellos[i%len(hellos)])
		if err != nil || !goesOn() {
			return err
		}
	}
	conn, err := openEcho(address, hellos[0])
	if err != nil {
		return err
	}
	defer conn.Close()
	message, echoed := make([]byte, l.size), make([]byte, l.size)
	for {
		err := sendForEcho(conn, message, echoed)
		if err != nil || !goesOn() {
			return err
		}
	}
}

func echoOnce(address string, hello []byte) error {
	conn, err := openEcho(address, hello)
	if err != nil {
		return err
	}
	return conn.Close()
}

func openEcho(address string, hello []byte) (net.Conn, error) {
	conn, err := (&net.Dialer{KeepAlive: -1}).Dial("tcp", address)
	if err != nil {
		return nil, err
	}
	_ = conn.SetDeadline(time.Now().Add(*tcpTime + responseWait))
	err = sendForEcho(conn, hello, make([]byte, len(hello)))
	if err != nil {
		_ = conn.Close()
		return nil, err
	}
	return conn, nil
}

// sendForEcho writes a long message while it reads, because the sockets may hold less than all of it.
func sendForEcho(conn net.Conn, message, echoed []byte) error {
	write := func() { _, _ = conn.Write(message) } // the read fails too
	if len(message) > 16<<10 {
		go write()
	} else {
		write()
	}
	_, err := io.ReadFull(conn, echoed)
	return err
}

// helloRecorder is a connection that keeps what a client writes, and has no response.
type helloRecorder struct {
	net.Conn
	written []byte
}

func (r *helloRecorder) Read([]byte) (int, error) { return 0, io.EOF }

func (r *helloRecorder) Write(p []byte) (int, error) {
	r.written = append(r.written, p...)
	return len(p), nil
}

func recordHellos(count int) (hellos [][]byte) {
	for i := range count {
		var recorder helloRecorder
		_ = tls.Client(&recorder, &tls.Config{ServerName: fmt.Sprintf("key-%04d.bench.example", i)}).Handshake()
		hellos = append(hellos, recorder.written)
	}
	return hellos
}

func echoMain() {
	listener, err := (&net.ListenConfig{KeepAlive: -1}).Listen(context.Background(), "tcp", os.Getenv(backendVariable))
	if err != nil {
		panic(err)
	}
	go exitWithParent(os.Getppid())
	buffers := socket.NewBufferPool(256 << 10)
	for {
		conn, err := listener.Accept()
		if err != nil {
			panic(err)
		}
		go func() {
			buffer := buffers.Get()
			_, _ = io.CopyBuffer(struct{ io.Writer }{conn}, struct{ io.Reader }{conn}, *buffer) // it copies, as real servers do
			buffers.Put(buffer)
			_ = conn.Close()
		}()
	}
}

const tcpHAProxyConfig = `
global
  nbthread 1
  maxconn 2000
  tune.pipesize 262144
defaults
  mode tcp
  timeout connect 5s
  timeout client 10m
  timeout server 10m
  %s
frontend clients
  bind %s
  tcp-request inspect-delay 10s
  tcp-request content accept if { req.ssl_hello_type 1 }
  default_backend nodes
backend nodes
  balance hash req.ssl_sni
  hash-type consistent
%s`

func startTCPHAProxy(t *testing.T, name, option string, servers []string) running {
	path, err := findTool("haproxy", "apt-get install haproxy")
	if err != nil {
		t.Fatal(err)
	}
	var lines strings.Builder
	for i, server := range servers {
		fmt.Fprintf(&lines, "  server b%d %s\n", i+1, server)
	}
	address := cluster.FreeAddress(t)
	config := writeConfig(t, fmt.Sprintf(tcpHAProxyConfig, option, address, lines.String()))
	return running{name: name, process: cluster.Run(t, name, path, "-db", "-q", "-f", config), address: address}
}

// startTCPStead starts a proxy of this build, and of each in -tcp-beside.
func startTCPStead(t *testing.T, servers []string) (all []running) {
	c := cluster.Start(t, cluster.Options{RealTimers: true, Members: 1, ControlArgs: []string{"--plan-delay", "100ms", "--keys", "host:{key}.bench.example"}})
	for i, server := range servers {
		c.Static(fmt.Sprint("b", i+1), server)
	}
	for _, build := range append([]string{cluster.Binary(t)}, commaList(*tcpBeside)...) {
		address := cluster.FreeAddress(t)
		process, _ := startSteadProxy(t, c, build, "--tcp-listen", address, "--tcp-key", "sni")
		all = append(all, running{name: filepath.Base(build), process: process, address: address})
	}
	return all
}
