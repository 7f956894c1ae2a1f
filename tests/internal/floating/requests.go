//go:build linux

package floating

import (
	"context"
	"net/http"
	"net/netip"
	"sync"
	"time"
)

const (
	// RequestInterval is the time between two requests.
	RequestInterval = 20 * time.Millisecond
	// answerTimeout is how long a client waits for an answer.
	answerTimeout = time.Second
)

// Requests asks an address again and again, with a new TCP connection each time.
type Requests struct {
	stop    context.CancelFunc
	running sync.WaitGroup

	mu         sync.Mutex
	failed     int
	lastAnswer time.Time
	gapMax     time.Duration
}

// Send begins to send requests.
func Send(to netip.Addr) *Requests {
	ctx, stop := context.WithCancel(context.Background())
	r := &Requests{stop: stop}
	r.Restart()
	r.running.Go(func() {
		url := "http://" + netip.AddrPortFrom(to, 80).String() + "/"
		http := &http.Client{Timeout: answerTimeout, Transport: &http.Transport{DisableKeepAlives: true}}
		ticker := time.NewTicker(RequestInterval)
		defer ticker.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-ticker.C:
				r.running.Go(func() { r.send(ctx, http, url) })
			}
		}
	})
	return r
}

func (r *Requests) send(ctx context.Context, client *http.Client, url string) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return
	}
	request.Header.Set("X-Shard-Key", "any")
	response, err := client.Do(request)
	ok := err == nil && response.Body.Close() == nil && response.StatusCode == http.StatusOK
	r.mu.Lock()
	defer r.mu.Unlock()
	if !ok {
		r.failed++
		return
	}
	now := time.Now()
	r.gapMax = max(r.gapMax, now.Sub(r.lastAnswer))
	r.lastAnswer = now
}

// Restart forgets what was before now.
func (r *Requests) Restart() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.failed, r.lastAnswer, r.gapMax = 0, time.Now(), 0
}

// LastAnswer returns when the last answer has arrived.
func (r *Requests) LastAnswer() time.Time {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.lastAnswer
}

// Gap returns the longest time without an answer since Restart, and how many requests have failed.
func (r *Requests) Gap() (longest time.Duration, failed int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return max(r.gapMax, time.Since(r.lastAnswer)), r.failed
}

// Close ends the requests.
func (r *Requests) Close() {
	r.stop()
	r.running.Wait()
}
