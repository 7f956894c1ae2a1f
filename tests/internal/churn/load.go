package churn

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stead-io/stead/tests/wait"
)

const (
	clients  = 4
	interval = 10 * time.Millisecond // between two requests of a client
	keys     = 64                    // of one check of the proxy
)

// load asks for another URL each time, because the proxy would spread a hot one.
type load struct {
	proxy    string
	http     *http.Client
	stop     context.CancelFunc
	running  sync.WaitGroup
	requests atomic.Int64
	failures [clients]error // the first of each client
}

func newLoad(proxy string) *load {
	return &load{proxy: proxy, http: &http.Client{Timeout: time.Minute, Transport: &http.Transport{MaxIdleConnsPerHost: 2 * clients}}}
}

func (l *load) start() {
	ctx, stop := context.WithCancel(context.Background())
	l.stop = stop
	for i := range clients {
		l.running.Go(func() {
			for ctx.Err() == nil && l.failures[i] == nil {
				_, l.failures[i] = l.get(fmt.Sprint("/load/", l.requests.Add(1)))
				time.Sleep(interval)
			}
		})
	}
}

func (l *load) end(t *testing.T) {
	l.stop()
	l.running.Wait()
	l.http.CloseIdleConnections()
	for _, err := range l.failures {
		if err != nil {
			t.Error(err)
		}
	}
	t.Logf("%d requests", l.requests.Load())
}

// get returns the name of the server that has responded.
func (l *load) get(path string) (string, error) { return l.getFrom(l.proxy, path) }

func (l *load) getFrom(address, path string) (string, error) {
	request, err := http.NewRequest(http.MethodGet, "http://"+address+path, nil)
	if err != nil {
		return "", err
	}
	response, err := l.http.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		return "", fmt.Errorf("GET %s: %s %s", path, response.Status, body)
	}
	return string(body), err
}

// owners returns the node of each slot.
func (r *run) owners() (names []string) {
	view, err := r.Members.Ring(r.t.Context())
	if err != nil {
		r.t.Fatal(err)
	}
	for _, owner := range view.Table.Owners {
		names = append(names, string(view.Table.Nodes[owner].ID))
	}
	return names
}

func (r *run) awaitOwners(want []string) {
	wait.For(r.t, "every server to have its slots back", func() bool { return slices.Equal(r.owners(), want) })
}

// checkProxy returns an error unless new keys reach the servers with the names of their nodes.
func (r *run) checkProxy() error {
	view, err := r.Members.Ring(r.t.Context())
	if err != nil {
		return err
	}
	for range keys {
		path := fmt.Sprint("/key/", r.load.requests.Add(1))
		name, err := r.load.get(path)
		if err != nil {
			return err
		}
		if _, _, node, _ := view.Locate([]byte(r.Proxy + path)); name != string(node.ID) {
			return fmt.Errorf("%s has served a key of %s", name, node.ID)
		}
	}
	return nil
}
