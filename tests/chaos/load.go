//go:build chaos

package chaos

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/stead-io/stead/internal/testkit/history"
)

const (
	workers        = 32
	lanes          = 24 // keys in use at a time
	requestTimeout = 3 * time.Second

	// Every fourth client waits longer than a pause lasts, and so gets the response of a primary that was paused with
	// the request in its socket and has been replaced.
	longTimeoutEvery = 4
	longTimeout      = pauseLength + requestTimeout

	lateWorkers = 8 // clients of the proxy from which requests arrive late

	// applyMax is how long a node may take to apply a write that arrived before the proxy's deadline. It includes a pause.
	applyMax = 10 * time.Second

	firstClientStream = 16 // random streams below this are the nemesis's and the mover's
)

// route is how a client reaches the cluster.
type route struct {
	proxies  []string      // base URLs
	timeout  time.Duration // of the client
	deadline time.Duration // of the proxies
}

// load sends the clients' operations: puts, conditional puts, deletes and reads. Most go through the two usual proxies.
type load struct {
	*Operations
	cluster *Cluster
	proxies []string // base URLs of the usual proxies
}

func newLoad(cluster *Cluster, recorder *history.Recorder, counts *counts) *load {
	l := &load{cluster: cluster}
	l.Operations = NewOperations(recorder, workers, func(o history.Operation, name string, acknowledged bool) {
		counts.do(func(t *Tally) {
			t.Answers[o.Kind.String()+" "+name]++
			if acknowledged {
				t.Acks++
			}
		})
	})
	for _, name := range cluster.fleet.Proxies {
		l.proxies = append(l.proxies, l.url(name))
	}
	return l
}

func (l *load) url(proxy string) string { return "http://" + l.cluster.at(proxy, proxyPort) }

// run sends operations until the context ends, and waits for the last responses.
func (l *load) run(ctx context.Context) {
	var all sync.WaitGroup
	for client := range workers {
		by := route{proxies: l.proxies, timeout: requestTimeout, deadline: proxyDeadline}
		if client%longTimeoutEvery == 0 {
			by.timeout = longTimeout
		}
		all.Go(func() { l.work(ctx, client, by) })
	}
	for client := range lateWorkers {
		by := route{proxies: []string{l.url(lateProxy)}, timeout: requestTimeout, deadline: lateDeadline}
		all.Go(func() { l.work(ctx, workers+client, by) })
	}
	all.Wait()
}

func (l *load) work(ctx context.Context, client int, by route) {
	random := rand.New(rand.NewPCG(l.cluster.config.Seed, firstClientStream+uint64(client)))
	ticker := time.NewTicker(time.Second * workers / time.Duration(l.cluster.config.Rate))
	defer ticker.Stop()
	for ctx.Err() == nil {
		within, cancel := context.WithTimeout(context.WithoutCancel(ctx), by.timeout)
		l.SendRandom(within, client, l.recorder.Key(random.IntN(lanes)), random, by.proxies[random.IntN(len(by.proxies))], by.deadline+applyMax)
		cancel()
		select {
		case <-ticker.C:
		case <-ctx.Done():
		}
	}
}
