//go:build e2e && linux

package baddays

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

const (
	keysPerNode   = 4
	writeInterval = 200 * time.Millisecond
)

// outcome is what the clients have seen.
type outcome struct {
	requests, failedWrites, failedReads int
	// longestWait is the longest time of any key from a write's start until that one, or a later one, was acknowledged.
	longestWait time.Duration
}

// load has a client for each key, which writes and reads in turn. Each read must have all writes that were acknowledged before it.
type load struct {
	t       *testing.T
	write   string // the method: POST adds to what a key has, and PUT replaces it
	stop    context.CancelFunc
	clients sync.WaitGroup

	mu          sync.Mutex
	outcome     outcome
	lastFailure error
	served      map[string]time.Time // by URL: when the last write began that was acknowledged, and then read
}

func startLoad(t *testing.T, write, prefix string, keys []string) *load {
	ctx, stop := context.WithCancel(t.Context())
	l := &load{t: t, write: write, stop: stop, served: make(map[string]time.Time)}
	t.Cleanup(l.clients.Wait)
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, key := range keys {
		url := prefix + key
		l.served[url] = time.Time{}
		l.clients.Go(func() { l.runClient(ctx, url) })
	}
	return l
}

func (l *load) runClient(ctx context.Context, url string) {
	var acknowledged []string
	var waitingSince time.Time
	for number := 0; ctx.Err() == nil; number++ {
		began := time.Now()
		waitingSince = cmp.Or(waitingSince, began)
		value := fmt.Sprintf("<%d>", number)
		body := value
		if l.write == http.MethodPut {
			body = strings.Join(acknowledged, "") + value
		}
		_, isWritten := l.send(l.write, url, body)
		waited := time.Since(waitingSince)
		if isWritten {
			acknowledged = append(acknowledged, value)
			waitingSince = time.Time{}
		}
		stored, isRead := l.send(http.MethodGet, url, "")
		lost := slices.IndexFunc(acknowledged, func(value string) bool { return !strings.Contains(stored, value) })
		if isRead && lost >= 0 {
			l.t.Errorf("%s has lost the write %s", url, acknowledged[lost])
			return
		}

		l.mu.Lock()
		l.outcome.longestWait = max(l.outcome.longestWait, waited)
		if isWritten && isRead {
			l.served[url] = began
		}
		l.mu.Unlock()
		time.Sleep(writeInterval)
	}
}

// send sends and counts a request. The proxy's deadline limits it.
func (l *load) send(method, url, value string) (body string, ok bool) {
	body, err := exchange(l.t.Context(), method, url, value)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.outcome.requests++
	switch {
	case err == nil:
		return body, true
	case method == http.MethodGet:
		l.outcome.failedReads++
	default:
		l.outcome.failedWrites++
	}
	l.lastFailure = fmt.Errorf("%s %s: %w", method, url, err)
	return "", false
}

func exchange(ctx context.Context, method, url, value string) (string, error) {
	request, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(value))
	if err != nil {
		return "", err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if response.StatusCode/100 != 2 {
		return "", fmt.Errorf("%s: %s", response.Status, body)
	}
	return string(body), err
}

// allRespondAfter returns a check that every key has taken a write and a read that began after a moment.
func (l *load) allRespondAfter(moment time.Time) func() error {
	return func() error {
		l.mu.Lock()
		defer l.mu.Unlock()
		for url, served := range l.served {
			if served.Before(moment) {
				return errors.Join(fmt.Errorf("%s has not", url), l.lastFailure)
			}
		}
		return nil
	}
}

func (l *load) beginCounting() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.outcome = outcome{}
}

func (l *load) finish() outcome {
	l.stop()
	l.clients.Wait()
	return l.outcome
}
