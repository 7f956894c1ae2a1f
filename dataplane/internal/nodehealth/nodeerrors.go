package nodehealth

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/http/upstream"
)

// errorWindowHalf is half of the time for which a failure is reported, at most.
const errorWindowHalf = 5 * time.Second

// refusalLife is for how long a refused connection is reported. The node may have started again after that.
const refusalLife = time.Second

// nodeErrors counts the recent failures of each node, for the proxy's beats. Only failed requests take its lock.
type nodeErrors struct {
	mu    sync.Mutex
	nodes map[api.NodeID]*errorWindow
}

// errorWindow counts in two halves. When the newer half has passed, the older one is dropped.
type errorWindow struct {
	older, newer api.NodeErrors
	since        time.Time // when the newer half began
	refused      time.Time // when the node last refused a connection
}

// record counts a failure of a node.
func (e *nodeErrors) record(node api.NodeID, stage upstream.FailureStage, isRefused bool, now time.Time) {
	e.mu.Lock()
	defer e.mu.Unlock()
	window := e.nodes[node]
	if window == nil {
		if e.nodes == nil {
			e.nodes = make(map[api.NodeID]*errorWindow)
		}
		window = &errorWindow{since: now}
		e.nodes[node] = window
	}
	window.advance(now)
	if isRefused {
		window.refused = now
	}
	switch stage {
	case upstream.NotConnected:
		window.newer.Connects++
	case upstream.TimedOut, upstream.NodeDown:
		window.newer.Timeouts++
	case upstream.NoResponse, upstream.BadResponse:
		window.newer.Breaks++
	}
}

func (w *errorWindow) advance(now time.Time) {
	if elapsed := now.Sub(w.since); elapsed >= errorWindowHalf {
		w.older, w.newer, w.since = w.newer, api.NodeErrors{}, now
		if elapsed >= 2*errorWindowHalf {
			w.older = api.NodeErrors{}
		}
	}
}

// recent returns the nodes with the most recent failures, and those that are marked as failed.
func (e *nodeErrors) recent(now time.Time, markedFailed []api.NodeID) (list []api.NodeErrors) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for node, window := range e.nodes {
		window.advance(now)
		sum := api.NodeErrors{
			Node: node, Connects: window.older.Connects + window.newer.Connects,
			Timeouts: window.older.Timeouts + window.newer.Timeouts, Breaks: window.older.Breaks + window.newer.Breaks,
			Refused: now.Sub(window.refused) < refusalLife,
		}
		if sum.Total() == 0 {
			delete(e.nodes, node)
		} else {
			list = append(list, sum)
		}
	}
	for _, node := range markedFailed {
		i := slices.IndexFunc(list, func(trouble api.NodeErrors) bool { return trouble.Node == node })
		if i < 0 {
			i, list = len(list), append(list, api.NodeErrors{Node: node})
		}
		list[i].GivenUp = true
	}
	slices.SortFunc(list, func(a, b api.NodeErrors) int {
		return cmp.Or(cmp.Compare(b.Total(), a.Total()), cmp.Compare(a.Node, b.Node))
	})
	return list[:min(len(list), api.NodeErrorsMax)]
}
