//go:build e2e && bench && linux

package e2e

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

var (
	usageKeys  = flag.Int("usage-keys", 200, "tenants of TestUsageUnderLoad")
	usagePhase = flag.Duration("usage-phase", 70*time.Second, "its load before each kill; a seventh of that follows the other steps")
)

// sentRequest is a request as its client has seen it.
type sentRequest struct {
	word       string
	out        int
	ended      time.Time
	isAnswered bool // by the program; otherwise it may have been
}

// usageLoad has what clients have sent to each key.
type usageLoad struct {
	*releaseCluster
	keys   []string
	killed map[string][]time.Time // when the key's node was

	mu   sync.Mutex
	sent map[string][]sentRequest
}

const usageBody = 100 // bytes

// TestUsageUnderLoad compares usage and logs with the clients' own counts, through kills, a drain, restores and a rollback.
func TestUsageUnderLoad(t *testing.T) {
	l := &usageLoad{killed: make(map[string][]time.Time), sent: make(map[string][]sentRequest)}
	for i := range *usageKeys {
		l.keys = append(l.keys, fmt.Sprint("t", i))
	}
	l.releaseCluster = startArchived(t, 3, l.keys...)
	for _, key := range l.keys { // so that no kill takes away from before
		l.run("keys restart " + key)
	}
	before, moment, saved := l.usage(), time.Now().Format(time.RFC3339Nano), t.TempDir()
	ctx, stop := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	defer clients.Wait()
	defer stop()
	for client := range 8 {
		clients.Go(func() { l.send(ctx, client) })
	}
	for _, step := range []string{
		"backup --out " + saved, "kill", "deploy notes", "programs rollback notes --with-data --yes", "archive restore --all --yes --at " + moment,
		"nodes drain n3", "restore --replace --yes " + saved, "kill", "slots check",
	} {
		if step == "kill" {
			time.Sleep(*usagePhase)
			l.kill()
			continue
		}
		output, err := steadTry(t, l.Cluster, strings.Fields(step)...)
		if t.Logf("stead %s: %v", step, err); err != nil && !strings.Contains(output, "changed since the plan") {
			t.Error(output)
		}
		time.Sleep(*usagePhase / 7)
	}
	stop()
	clients.Wait()
	l.compare(before, l.usage())
}

func (l *usageLoad) send(ctx context.Context, client int) {
	for i := 0; ctx.Err() == nil; i++ {
		key, word := l.keys[rand.IntN(len(l.keys))], fmt.Sprint(client, "-", i)
		got, err := try(l.t.Context(), http.MethodPost, l.url(key+"/say/"+word), []byte(strings.Repeat("x", usageBody)))
		l.mu.Lock()
		l.sent[key] = append(l.sent[key], sentRequest{word, len(got.body), time.Now(), err == nil && got.status == http.StatusOK})
		l.mu.Unlock()
		time.Sleep(20 * time.Millisecond)
	}
}

// kill kills the first node.
func (l *usageLoad) kill() {
	l.Settle()
	view, err := l.Client.Ring(l.t.Context())
	if err != nil {
		l.t.Fatal(err)
	}
	for _, key := range l.keys {
		if _, _, primary, _ := view.Locate([]byte(key)); primary.ID == "n1" {
			l.killed[key] = append(l.killed[key], time.Now())
		}
	}
	l.killAndStart(0)
}

// mayBeLost reports whether a request has ended within some time before a kill of its node.
func (l *usageLoad) mayBeLost(key string, r sentRequest, within time.Duration) bool {
	return slices.ContainsFunc(l.killed[key], func(kill time.Time) bool {
		return r.ended.After(kill.Add(-within)) && r.ended.Before(kill.Add(time.Second))
	})
}

func (l *usageLoad) compare(before, after map[string]usageRow) {
	type total struct{ keys, requests, failed, counted, in, countedIn, out, countedOut, lines, twice int64 }
	totals := map[bool]*total{false: {}, true: {}}
	for _, key := range l.keys {
		_, said := l.log(key)
		slices.Sort(said)
		var answered, certain, out, certainOut int64
		for _, r := range l.sent[key] {
			if !r.isAnswered {
				continue
			}
			if answered, out = answered+1, out+int64(r.out); !l.mayBeLost(key, r, time.Minute) {
				certain, certainOut = certain+1, certainOut+int64(r.out)
			}
			if _, isLogged := slices.BinarySearch(said, r.word); !isLogged && !l.mayBeLost(key, r, 10*time.Second) {
				l.t.Errorf("%s: the log lacks %s, of %v", key, r.word, r.ended)
			}
		}
		a, b, failed := after[key], before[key], int64(len(l.sent[key]))-answered
		counted, in, countedOut, twice := a.Requests-b.Requests, a.In-b.In, a.Out-b.Out, int64(len(said)-len(slices.Compact(slices.Clone(said))))
		if counted < certain || counted > answered || in != counted*usageBody || countedOut < certainOut || countedOut > out || twice > 0 {
			l.t.Errorf("%s: %d requests, %d bytes in and %d out; want %d to %d, and %d to %d out; %d lines twice", key, counted, in, countedOut, certain, answered, certainOut, out, twice)
		}
		s := totals[len(l.killed[key]) > 0]
		*s = total{
			s.keys + 1, s.requests + answered, s.failed + failed, s.counted + counted, s.in + answered*usageBody, s.countedIn + in,
			s.out + out, s.countedOut + countedOut, s.lines + int64(len(said)), s.twice + twice,
		}
	}
	l.t.Logf("keys whose node was never killed: %+v", *totals[false])
	l.t.Logf("keys whose node was killed: %+v", *totals[true])
}
