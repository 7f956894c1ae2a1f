//go:build e2e

package e2e

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/testkit/authority"
	"github.com/stead-io/stead/tests/cluster"
)

// clientOfHTTP2 speaks HTTP/2 only, over one connection for as long as that accepts requests. It accepts any
// certificate; tests check the name in it.
func clientOfHTTP2(t *testing.T) *http.Client {
	via := &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, Protocols: new(http.Protocols)}
	via.Protocols.SetHTTP2(true)
	t.Cleanup(via.CloseIdleConnections)
	return &http.Client{Transport: via, Timeout: cluster.Timeout}
}

// loadOfHTTP2 is a load by clients that each have many requests in flight on a connection. A request that fails is an
// error.
type loadOfHTTP2 struct {
	stop   context.CancelFunc
	all    sync.WaitGroup
	served atomic.Int64
}

func startHTTP2(t *testing.T, proxy string) *loadOfHTTP2 {
	const clients, atATime = 3, 8
	ctx, stop := context.WithCancel(t.Context())
	l := &loadOfHTTP2{stop: stop}
	t.Cleanup(l.end)
	for client := range clients {
		via := clientOfHTTP2(t)
		for turn := range atATime {
			target := "https://" + proxy + "/kv/" + fmt.Sprint("h2-", client, "-", turn)
			l.all.Go(func() {
				for i := 0; ctx.Err() == nil; i++ {
					if err := storeAndFetch(ctx, via, target, strings.Repeat(fmt.Sprint(i), 1+i%2*20_000)); err != nil && ctx.Err() == nil {
						t.Errorf("client %d: %v", client, err)
						return
					}
					l.served.Add(2)
				}
			})
		}
	}
	return l
}

// storeAndFetch writes a value and reads it again.
func storeAndFetch(ctx context.Context, via *http.Client, target, value string) error {
	put, _ := http.NewRequestWithContext(ctx, http.MethodPut, target, strings.NewReader(value))
	if _, err := responseInHTTP2(via, put); err != nil {
		return err
	}
	get, _ := http.NewRequestWithContext(ctx, http.MethodGet, target, nil)
	got, err := responseInHTTP2(via, get)
	if err == nil && got != value {
		err = fmt.Errorf("%s is %.20q, not %.20q", target, got, value)
	}
	return err
}

// responseInHTTP2 returns the body of a response. Any status other than 2xx is an error.
func responseInHTTP2(via *http.Client, request *http.Request) (string, error) {
	response, err := via.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err == nil && (response.ProtoMajor != 2 || response.StatusCode/100 != 2) {
		err = fmt.Errorf("%s %s: %s %s %.200q", request.Method, request.URL, response.Proto, response.Status, body)
	}
	return string(body), err
}

// more waits for further requests to be served.
func (l *loadOfHTTP2) awaitRequests(c *cluster.Cluster, count int64) {
	want := l.served.Load() + count
	c.Await("requests in HTTP/2", func(context.Context) bool { return l.served.Load() >= want })
}

func (l *loadOfHTTP2) end() {
	l.stop()
	l.all.Wait()
}

// shownAt returns the name in the certificate of a proxy.
func shownAt(t *testing.T, proxy string) string {
	t.Helper()
	conn, err := tls.Dial("tcp", proxy, &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"h2"}})
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	return conn.ConnectionState().PeerCertificates[0].Subject.CommonName
}

// TestHandOverHTTP2: neither a handover to another process nor a new certificate fails a request in HTTP/2, not even
// one that lasts longer than the process that accepted it serves. An unreadable certificate is not used, and a process
// that cannot read it does not take over.
func TestHandOverHTTP2(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.Options{Members: 1, Nodes: 1, ControlArgs: planAtOnce})
	ca, file := authority.New(t), filepath.Join(t.TempDir(), "proxy.conf")
	configure := func(files transport.Files) {
		t.Helper()
		if err := os.WriteFile(file, []byte("client-tls-cert = "+files.Cert+"\nclient-tls-key = "+files.Key+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	configure(ca.Files(transport.RoleProxy, "first"))
	s := startReplacedProxy(t, c, "--config", file)
	proxy := c.ProxyAddrs[0]
	load := startHTTP2(t, proxy)
	load.awaitRequests(c, 100)

	configure(ca.Files(transport.RoleProxy, "second"))
	s.signal(syscall.SIGHUP)
	c.Await("the other certificate", func(context.Context) bool { return shownAt(t, proxy) == "second" })
	load.awaitRequests(c, 100)

	for range 3 {
		before := s.pid
		finish := beginUpload(t, proxy)
		s.signal(syscall.SIGUSR2)
		c.Await("another process to serve", func(context.Context) bool { return s.serving(t) != before })
		load.awaitRequests(c, 100)
		finish()
		s.awaitSuccessor(t)
		load.awaitRequests(c, 100)
	}

	bad := ca.Files(transport.RoleProxy, "bad")
	if err := os.WriteFile(bad.Key, []byte("no key"), 0o600); err != nil {
		t.Fatal(err)
	}
	configure(bad)
	s.signal(syscall.SIGHUP)
	c.Await("the refusal", func(context.Context) bool { return configurationAt(t, c.AdminAddrs[0]).Refused != "" })
	load.awaitRequests(c, 100)
	s.signal(syscall.SIGUSR2)
	s.awaitLog(1, logNotReplaced)
	load.awaitRequests(c, 100)
	if got := shownAt(t, proxy); got != "second" || s.serving(t) != s.pid {
		t.Errorf("the certificate is %q, of process %d, want that of %d", got, s.serving(t), s.pid)
	}
	load.end()
}

// beginUpload starts a write and returns after its first part. finish sends the rest and waits for the response.
func beginUpload(t *testing.T, proxy string) (finish func()) {
	t.Helper()
	const part = 100 << 10 // more than the proxy reads before it contacts the node
	body, feed := io.Pipe()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodPut, "https://"+proxy+"/kv/long", body)
	if err != nil {
		t.Fatal(err)
	}
	answered := make(chan error, 1)
	go func() {
		_, err := responseInHTTP2(clientOfHTTP2(t), request)
		_ = body.CloseWithError(errors.Join(io.ErrClosedPipe, err))
		answered <- err
	}()
	write := func() {
		if _, err := feed.Write(make([]byte, part)); err != nil {
			t.Errorf("the long write: %v", err)
		}
	}
	write()
	return func() {
		write()
		_ = feed.Close()
		if err := <-answered; err != nil {
			t.Errorf("the long write: %v", err)
		}
	}
}
