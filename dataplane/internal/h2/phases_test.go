package h2

import (
	"context"
	"crypto/tls"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/net/http2"
)

const firstGoAway = "GOAWAY 2147483647 NO_ERROR"

// TestDrain checks that requests which cross the first GOAWAY are served, and that those after the second are ignored.
func TestDrain(t *testing.T) {
	f := func(acknowledge func(*client)) {
		synctest.Test(t, func(t *testing.T) {
			release := make(chan struct{})
			c := connect(t, respondAfter(release))
			c.drain()
			c.expect(firstGoAway, "PING")
			c.head(1, true, get)
			acknowledge(c)
			c.expect("GOAWAY 1 NO_ERROR")
			c.head(3, false, put)
			c.data(3, 1)
			_ = c.WriteWindowUpdate(3, 1)
			_ = c.WriteRSTStream(3, http2.ErrCodeCancel)
			time.Sleep(time.Hour)
			c.expect()
			close(release)
			c.expectOK(1)
			time.Sleep(goAwayTimeout)
			c.expect("closed")
		})
	}
	f(func(c *client) { _ = c.WritePing(true, drainPing) })
	f(func(*client) { time.Sleep(goAwayTimeout) })
}

// TestLateClient checks that a client that connects during a drain can send a request.
func TestLateClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		open, drain := context.WithCancel(t.Context())
		drain()
		c := start(open, t, respondWith(okResponse))
		go c.listen(func(http2.Frame) {})
		c.greet()
		c.expect("SETTINGS", firstUpdate, "SETTINGS ack")
		c.head(1, true, get)
		c.expect(firstGoAway, "PING", "HEADERS 1 :status=200 content-length=2", "DATA 1 2 end")
	})
}

// TestIdleTimeout checks that only requests keep a connection open: pings and an incomplete head do not.
func TestIdleTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		release := make(chan struct{})
		c := connect(t, respondAfter(release))
		c.head(1, true, get)
		time.Sleep(idleTimeout * 5 / 2)
		close(release)
		c.expectOK(1)
		time.Sleep(idleTimeout - time.Second)
		_ = c.WritePing(false, [8]byte{})
		_ = c.WriteHeaders(http2.HeadersFrameParam{StreamID: 3, BlockFragment: c.encode(get)})
		c.expect("PING ack")
		time.Sleep(time.Second)
		c.expect(firstGoAway, "PING")
		time.Sleep(2 * goAwayTimeout)
		c.expect("GOAWAY 1 NO_ERROR", "closed")
	})
}

// TestHeadTimeout checks that a head which takes too long ends the connection, however it is split, and that earlier requests complete.
func TestHeadTimeout(t *testing.T) {
	f := func(begin, proceed func(*client)) {
		synctest.Test(t, func(t *testing.T) {
			release := make(chan struct{})
			c := connect(t, respondAfter(release))
			c.head(1, true, get)
			time.Sleep(2 * headTimeout)
			begin(c)
			time.Sleep(headTimeout - time.Second)
			proceed(c)
			c.expect()
			time.Sleep(time.Second)
			c.expect("GOAWAY 1 NO_ERROR")
			close(release)
			c.expectOK(1)
			time.Sleep(goAwayTimeout)
			c.expect("closed")
		})
	}
	f(func(c *client) {
		_ = c.WriteHeaders(http2.HeadersFrameParam{StreamID: 3, BlockFragment: c.encode(get)})
	},
		func(c *client) { _ = c.WriteContinuation(3, false, c.encode([]string{"a", "b"})) })
	f(func(c *client) { _, _ = io.WriteString(c.socket, "\x00\x00\x04\x01\x05\x00\x00\x00\x03") },
		func(c *client) { _, _ = io.WriteString(c.socket, "\x82") })
}

// TestPrefaceTimeouts checks that the connection of a client that does not complete its preface is closed.
func TestPrefaceTimeouts(t *testing.T) {
	f := func(sent string, want time.Duration) {
		synctest.Test(t, func(t *testing.T) {
			c, began := start(t.Context(), t, nil), time.Now()
			go c.listen(func(http2.Frame) {})
			_, _ = io.WriteString(c.socket, sent)
			<-c.served
			if took := time.Since(began); took != want {
				t.Errorf("after %q the connection ends in %v, want %v", sent, took, want)
			}
		})
	}
	f("PRI", headTimeout)
	f(http2.ClientPreface, settingsTimeout)
	f("GET / HTTP/1.1\r\nHost: example.com\r\n\r\n", goAwayTimeout)
}

func TestIsWeak(t *testing.T) {
	f := func(version, suite uint16, want bool) {
		t.Helper()
		if got := isWeak(tls.ConnectionState{Version: version, CipherSuite: suite}); got != want {
			t.Errorf("%s: got %v", tls.CipherSuiteName(suite), got)
		}
	}
	f(tls.VersionTLS13, tls.TLS_AES_128_GCM_SHA256, false)
	f(tls.VersionTLS12, tls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256, false)
	f(tls.VersionTLS12, tls.TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256, false)
	f(tls.VersionTLS12, tls.TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA, true)
	f(tls.VersionTLS12, tls.TLS_RSA_WITH_AES_128_GCM_SHA256, true)
}
