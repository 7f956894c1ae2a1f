//go:build e2e && linux

package kubernetes

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stead-io/stead/tests/wait"
)

const (
	loadClients  = 20
	loadInterval = 50 * time.Millisecond // between two requests of a client
	loadTimeout  = 30 * time.Second      // of a request
)

// load is clients of the key-value store. Each writes and reads its own key in turn, and checks what it reads.
type load struct {
	http    *http.Client
	url     string          // without the number of the key
	ctx     context.Context // ends with stop
	stop    context.CancelFunc
	clients sync.WaitGroup

	mu       sync.Mutex
	requests int
	failures []string
}

func newLoad(k *kubernetes, service string) *load {
	ctx, stop := context.WithCancel(context.Background())
	return &load{ctx: ctx, stop: stop, url: "http://" + service + "/kv/key-", http: &http.Client{
		Timeout:   loadTimeout,
		Transport: &http.Transport{DialContext: k.dialer(ctx, service), MaxIdleConnsPerHost: loadClients},
	}}
}

func (l *load) start() {
	for i := range loadClients {
		l.clients.Go(func() { l.client(l.url + fmt.Sprint(i)) })
	}
}

func (l *load) client(url string) {
	ticker := time.NewTicker(loadInterval)
	defer ticker.Stop()
	stored := ""
	for i := 0; l.ctx.Err() == nil; i++ {
		if value := fmt.Sprint(i); i%2 == 0 && l.send(http.MethodPut, url, value, "") {
			stored = value
		} else if i%2 == 1 {
			l.send(http.MethodGet, url, "", stored)
		}
		<-ticker.C
	}
	l.send(http.MethodGet, url, "", stored)
}

// send sends a request, and reports whether it succeeded. want is the value to be read; "" if none is.
func (l *load) send(method, url, value, want string) bool {
	failure := ""
	request, err := http.NewRequest(method, url, strings.NewReader(value))
	if err == nil {
		var response *http.Response
		if response, err = l.http.Do(request); err == nil {
			var body []byte
			body, err = io.ReadAll(response.Body)
			_ = response.Body.Close()
			if response.StatusCode/100 != 2 || want != "" && string(body) != want {
				failure = fmt.Sprintf("%s %s: %d %.500s, want %.20q", method, url, response.StatusCode, body, want)
			}
		}
	}
	if err != nil {
		failure = err.Error()
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.requests++
	if failure != "" {
		l.failures = append(l.failures, time.Now().Format("15:04:05.000 ")+failure)
	}
	return failure == ""
}

// scene runs a part of a test under the load, and prints how it went.
func (l *load) scene(t *testing.T, name string, run func() error) {
	t.Helper()
	l.mu.Lock()
	requests, failures, began := l.requests, len(l.failures), time.Now()
	l.mu.Unlock()
	err := run()
	l.mu.Lock()
	defer l.mu.Unlock()
	t.Logf("%-20s %6d requests  %d errors  %5.1f s", name, l.requests-requests, len(l.failures)-failures, time.Since(began).Seconds())
	for _, failure := range l.failures[failures:min(len(l.failures), failures+10)] {
		t.Error(failure)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// end stops the clients. Each reads its key once more.
func (l *load) end() {
	l.stop()
	l.clients.Wait()
	l.http.CloseIdleConnections()
}

// repeat sends a request until it succeeds.
func (l *load) repeat(ctx context.Context, t *testing.T, method, url, body string) {
	t.Helper()
	err := wait.Poll(ctx, func() error {
		if !l.send(method, url, body, "") {
			return fmt.Errorf("cannot %s %s", method, url)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err, l.failures)
	}
}
