//go:build e2e && linux

package e2e

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stead-io/stead/internal/testkit/history"
	"github.com/stead-io/stead/tests/chaos"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

const (
	routedClients = 4
	routedLanes   = 16 // keys that the clients use at a time
	routedMarks   = 32
	// routedRest is the time between two requests of a client.
	routedRest = 50 * time.Millisecond
)

// routedService is a key-value store behind the host NAME.example. All such services have the same keys, and values that begin with their host.
type routedService struct {
	*cluster.Cluster
	name string
}

func (s routedService) host() string { return s.name + ".example" }

// mark writes a text to keys that no client uses.
func (s routedService) mark(t *testing.T, text string) {
	t.Helper()
	for i := range routedMarks {
		got := must(t, "PUT", kvURL(s.ProxyAddrs[i%len(s.ProxyAddrs)], keyNumber(i)), []byte(s.host()+" "+text), "Host", s.host())
		if got.status != http.StatusCreated && got.status != http.StatusNoContent {
			t.Fatalf("%s cannot write %s: %d %s", s.name, keyNumber(i), got.status, got.body)
		}
	}
}

// expectMarks reads the keys of mark through each proxy. Without a text, they must not exist.
func (s routedService) expectMarks(t *testing.T, text string) {
	t.Helper()
	for _, proxy := range s.ProxyAddrs {
		for i := range routedMarks {
			got := must(t, "GET", kvURL(proxy, keyNumber(i)), nil, "Host", s.host())
			isRight := string(got.body) == s.host()+" "+text
			if text == "" {
				isRight = got.status == http.StatusNotFound
			}
			if !isRight {
				t.Fatalf("%s has %d %q for %s, want %q", s.name, got.status, got.body, keyNumber(i), text)
			}
		}
	}
}

// loadedService is a routedService with clients that record each operation.
type loadedService struct {
	routedService
	recorder   *history.Recorder
	operations *chaos.Operations
	// sending is read-locked during each request, so its write lock keeps the clients away.
	sending sync.RWMutex

	mu       sync.Mutex
	results  map[string]int
	writes   int      // that were acknowledged
	answers  int      // requests that did not fail
	failures []string // the other requests
}

// startRoutedLoad sends requests through all proxies until stop is called, or the test ends.
func startRoutedLoad(t *testing.T, service routedService, random *rand.Rand) (s *loadedService, stop func()) {
	recorder, err := history.Open(filepath.Join(t.TempDir(), "journal"), routedLanes)
	if err != nil {
		t.Fatal(err)
	}
	s = &loadedService{routedService: service, recorder: recorder, results: map[string]int{}}
	s.operations = chaos.NewOperations(recorder, routedClients, s.count)
	s.operations.Host = s.host()
	ctx, cancel := context.WithCancel(context.Background())
	var clients sync.WaitGroup
	for client := range routedClients {
		own := rand.New(rand.NewPCG(random.Uint64(), 0))
		clients.Go(func() { s.send(ctx, client, own) })
	}
	stop = func() { cancel(); clients.Wait() }
	t.Cleanup(stop)
	return s, stop
}

func (s *loadedService) send(ctx context.Context, client int, random *rand.Rand) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(routedRest):
		}
		s.sending.RLock()
		limited, cancel := context.WithTimeout(context.Background(), cluster.Timeout)
		proxy := s.ProxyAddrs[random.IntN(len(s.ProxyAddrs))]
		s.operations.SendRandom(limited, client, s.recorder.Key(random.IntN(routedLanes)), random, "http://"+proxy, 0)
		cancel()
		s.sending.RUnlock()
	}
}

func (s *loadedService) count(o history.Operation, result string, isAcknowledged bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.results[result]++
	if isAcknowledged {
		s.writes++
	}
	if chaos.IsAnswer(result) {
		s.answers++
	} else {
		s.failures = append(s.failures, fmt.Sprintf("%s %s %s: %s", time.Now().Format("15:04:05.000"), o.Kind, o.Key, result))
	}
}

// whileIdle runs do while the service gets no request from its clients.
func (s *loadedService) whileIdle(do func()) {
	s.sending.Lock()
	defer s.sending.Unlock()
	do()
}

// tally returns the results of all requests that have begun.
func (s *loadedService) tally() (answers int, failures []string) {
	s.whileIdle(func() { answers, failures = s.answers, slices.Clip(s.failures) })
	return answers, failures
}

// unharmedBy fails the test if a request fails during do, or in the first ones after it.
func (s *loadedService) unharmedBy(t *testing.T, do func()) {
	t.Helper()
	_, before := s.tally()
	do()
	answersAtEnd, _ := s.tally()
	wait.For(t, "more responses of "+s.name, func() bool {
		answers, _ := s.tally()
		return answers >= answersAtEnd+routedClients
	})
	if _, after := s.tally(); len(after) > len(before) {
		t.Fatalf("%s was not concerned, but has failed requests: %q", s.name, after[len(before):])
	}
}

// check reads some keys through each proxy, after the clients have stopped, and checks their histories.
func (s *loadedService) check(t *testing.T, keys []string) {
	t.Helper()
	for _, key := range keys {
		for _, proxy := range s.ProxyAddrs {
			if _, why := s.operations.ReadLast(t.Context(), 0, key, "http://"+proxy); why != "" {
				t.Errorf("%s cannot read %s: %s", s.name, key, why)
			}
		}
		if err := history.Check(s.recorder.Operations(key)); err != nil {
			page, _ := history.Save(t.ArtifactDir(), s.recorder.Operations(key)) // the error says enough without it
			t.Errorf("%s, key %s: %v; see %s", s.name, key, err, page)
		}
	}
	select {
	case invalid := <-s.operations.Invalid():
		t.Errorf("%s: %s", s.name, invalid)
	default:
	}
	if s.writes == 0 {
		t.Errorf("%s has acknowledged no write", s.name)
	}
	t.Logf("%s: %d acknowledged writes, the histories of %d keys checked; %v", s.name, s.writes, len(keys), s.results)
}
