package dataplane

import (
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/dataplane/internal/accesslog"
	"github.com/stead-io/stead/dataplane/internal/ports"
	"github.com/stead-io/stead/dataplane/internal/tlshello"
	"github.com/stead-io/stead/internal/proxyproto"
)

const unrecognizedName = "remote error: tls: unrecognized name"

func TestTCPByServerName(t *testing.T) {
	t.Parallel()
	n1, n2 := startTLSGreeter(t, "n1"), startTLSGreeter(t, "n2")
	view := ringOfHosts(t, 1, asUsual, n1, n2)
	control := listingControl{newFakeControl(view), keyAt(view, "n2")}
	proxy := startWith(t, control, patient, byServerName, func(c *Config) { c.FirstWait = never })
	f := func(name, want string) {
		t.Helper()
		if got := greeting(asClientOf(name, dialTCP(t, proxy, 1))); got != want {
			t.Errorf("%q gets %q, want %q", name, got, want)
		}
	}
	for i := range 8 {
		f(fmt.Sprintf("k%d.example.com", i), holderOf(view, fmt.Sprint("k", i)))
		f(fmt.Sprintf("K%d.Example.COM", i), holderOf(view, fmt.Sprint("k", i)))
	}
	f("shop.acme.com", "n2")
	f("other.acme.com", unrecognizedName)
	f("a%41.example.com", unrecognizedName)
	f("", unrecognizedName)
	metric(t, proxy, `stead_proxy_tcp_connections_total{problem="no_key"} 2`)
	metric(t, proxy, `stead_proxy_tcp_connections_total{problem=""} 17`)
}

func TestTCPWithoutName(t *testing.T) {
	t.Parallel()
	n1, n2 := startTLSGreeter(t, "n1"), startTLSGreeter(t, "n2")
	f := func(noKey api.NoKey, want ...string) {
		t.Helper()
		proxy, _ := start(t, ringOfHosts(t, 1, func(s *api.Settings) { s.NoKey = noKey }, n1, n2), patient, byServerName)
		got := []string{greeting(asClientOf("", dialTCP(t, proxy, 7))), greeting(asClientOf("", dialTCP(t, proxy, 7)))}
		slices.Sort(got)
		if !slices.Equal(got, want) {
			t.Errorf("with %s, two clients get %q, want %q", noKey, got, want)
		}
	}
	f(api.NoKeyAny, "n1", "n2")
	holder := holderOf(ringOfHosts(t, 1, asUsual, n1, n2), "127.0.0.7")
	f(api.NoKeySticky, holder, holder)
}

// dribbling sends each byte in a segment of its own.
type dribbling struct{ net.Conn }

func (d dribbling) Write(p []byte) (int, error) {
	for i := range p {
		if _, err := d.Conn.Write(p[i : i+1]); err != nil {
			return i, err
		}
	}
	return len(p), nil
}

func TestTCPOddHellos(t *testing.T) {
	t.Parallel()
	view := ringOfHosts(t, 1, asUsual, startTLSGreeter(t, "n1"))
	proxy, _ := start(t, view, patient, byServerName)
	long := &tls.Config{ServerName: "a.example.com", InsecureSkipVerify: true, NextProtos: slices.Repeat([]string{strings.Repeat("p", 250)}, 200)}
	for _, client := range []*tls.Conn{asClientOf("a.example.com", dribbling{dialTCP(t, proxy, 1)}), tls.Client(dialTCP(t, proxy, 1), long)} {
		if got := greeting(client); got != "n1" {
			t.Errorf("a client gets %q", got)
		}
	}

	strict, _ := start(t, view, byServerName, func(c *Config) { c.HeadMax, c.HeadTimeout = headMaxMin, expiring })
	f := func(at *Proxy, sent string, want []byte, problem api.Code) {
		t.Helper()
		conn := dialTCP(t, at, 1)
		send(t, conn, sent)
		expect(t, conn, string(want))
		if want == nil {
			expectReset(t, conn)
		} else {
			expectEnd(t, conn)
		}
		metric(t, at, fmt.Sprintf("stead_proxy_tcp_connections_total{problem=%q} 1", problem))
	}
	f(proxy, "PING\r\n", nil, api.CodeBadRequest)
	f(strict, "\x16\x03\x01\x20\x00", tlshello.DecodeError.Record(), api.CodeHeaderTooLarge)
	f(strict, "\x16\x03\x01\x02\x00\x01", tlshello.InternalError.Record(), api.CodeTooSlow)
}

// TestTCPByClientIP has servers that speak first, and clients that close their side before they read.
func TestTCPByClientIP(t *testing.T) {
	t.Parallel()
	view := ringOf(t, 1, 1, startGreeter(t, "n1"), startGreeter(t, "n2"))
	proxy, _ := start(t, view, patient, byClientIP)
	for host := 1; host <= 8; host++ {
		conn := dialTCP(t, proxy, host)
		expect(t, conn, holderOf(view, fmt.Sprint("127.0.0.", host)))
		send(t, conn, "last words")
		_ = conn.CloseWrite()
		expect(t, conn, "last words")
		expectEnd(t, conn)
	}
}

func TestTCPProxyProtocol(t *testing.T) {
	t.Parallel()
	view := ringOf(t, 1, 1, startGreeter(t, "n1"), startGreeter(t, "n2"))
	sending := func(version string) func(*Config) { return func(c *Config) { c.TCP.ProxyProtocol = version } }

	proxy, _ := start(t, view, patient, byClientIP, sending(ports.ProxyProtocolV2))
	conn := dialTCP(t, proxy, 9)
	header := proxyproto.Header{Source: ports.AddrPortOf(conn.LocalAddr()), Destination: ports.AddrPortOf(conn.RemoteAddr())}
	expect(t, conn, holderOf(view, "127.0.0.9")+string(header.AppendV2(nil)))

	balanced, _ := start(t, view, patient, byClientIP, proxyProtocol, sending(ports.ProxyProtocolV1))
	for i, early := range []string{"", "sent with the header", "", "x", "", ""} {
		client := fmt.Sprint("192.0.2.", i)
		line := "PROXY TCP4 " + client + " 198.51.100.1 5000 1883\r\n"
		conn := dialTCP(t, balanced, 1)
		send(t, conn, line+early)
		expect(t, conn, holderOf(view, client)+line+early)
	}

	named, _ := start(t, ringOfHosts(t, 1, asUsual, startTLSGreeter(t, "n1")), patient, byServerName, proxyProtocol)
	if got := greeting(asClientOf("a.example.com", &prefixed{dialTCP(t, named, 1), header.AppendV2(nil)})); got != "n1" {
		t.Errorf("behind a balancer, a TLS client gets %q", got)
	}
}

// prefixed sends some bytes together with its first ones.
type prefixed struct {
	net.Conn
	prefix []byte
}

func (p *prefixed) Write(data []byte) (int, error) {
	_, err := p.Conn.Write(append(p.prefix, data...))
	p.prefix = nil
	return len(data), err
}

func TestTCPAccessLog(t *testing.T) {
	t.Parallel()
	f := func(format accesslog.Format, keys bool, wantRefused, wantMoved string) {
		t.Helper()
		path, logged := logToFile(t, format)
		n1 := startTLSGreeter(t, "n1")
		proxy, control := start(t, ringOfHosts(t, 1, asUsual, n1), patient, byServerName, logged, func(c *Config) { c.AccessLog.Keys = keys })
		check := dialTCP(t, proxy, 1) // of a balancer
		_ = check.CloseWrite()
		expectEnd(t, check)
		greeting(asClientOf("", dialTCP(t, proxy, 2)))
		waitForLines(t, path, 1)
		conn := asClientOf("ann.example.com", dialTCP(t, proxy, 3))
		expect(t, conn, "n1")
		control.publish(ringOfHosts(t, 2, asUsual, up("n2", n1.Address)))
		_, _ = io.Copy(io.Discard, conn)
		_ = conn.Close()
		lines := waitForLines(t, path, 2)
		for i, want := range []string{wantRefused, wantMoved} {
			for part := range strings.SplitSeq(want, "…") {
				if !strings.Contains(lines[i], part) {
					t.Errorf("%s lacks %s", lines[i], part)
				}
			}
		}
	}
	f(accesslog.JSON, false, `"client":"127.0.0.2"…"status":400,"problem":"no_key"…"ended":"the TLS hello has no server name"`,
		`"client":"127.0.0.3","method":"CONNECT","target":"-","protocol":"TCP","status":200…"node":"n1"…"ended":"moved"`)
	f(accesslog.Combined, true, `127.0.0.2 - - …"CONNECT - TCP" 400 0`, `127.0.0.3 - - …"CONNECT ann.example.com TCP" 200`)
}

func TestTCPConfig(t *testing.T) {
	t.Parallel()
	f := func(tcp ports.TCPConfig, state api.State, want string) {
		t.Helper()
		config := NewConfig()
		config.Listen, config.AdminListen, config.TCP, config.Logger, config.FirstWait = "127.0.0.1:0", "127.0.0.1:0", tcp, discard, never
		err := config.Validate()
		if err == nil {
			_, err = open(config, newFakeControl(ringOfHosts(t, 1, func(s *api.Settings) { s.State = state }, up("n1", "127.0.0.1:1"))))
		}
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: %v, want %q", tcp, err, want)
		}
	}
	f(ports.TCPConfig{Key: "sni"}, api.StateNone, "need --tcp-listen")
	f(ports.TCPConfig{Listen: "6379", Key: "sni"}, api.StateNone, "not host:port")
	f(ports.TCPConfig{Listen: "127.0.0.1:0"}, api.StateNone, "needs --tcp-key")
	f(ports.TCPConfig{Listen: "127.0.0.1:0", Key: "sni", ProxyProtocol: "true"}, api.StateNone, "off, v1 or v2")
	f(ports.TCPConfig{Listen: "127.0.0.1:0", Key: "sni"}, api.StateManaged, "--state none")
}
