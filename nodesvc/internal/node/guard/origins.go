package guard

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"sync"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/http/wire"
	"github.com/stead-io/stead/nodesvc/internal/keys/keyops"
	"github.com/stead-io/stead/nodesvc/internal/replication"
)

// headerRequestID names a request in the archive.
const headerRequestID = "X-Request-Id"

// idOfClient returns the id that a client's request has in the archive. One that looks like a job's gets a prefix: undoing that job would
// otherwise return the key to before this request. So does that of an expiry, which would hide the request.
func idOfClient(sent string) string {
	_, isLikeJob := api.JobOfRequest(sent)
	isReserved := isLikeJob || sent == keyops.ExpiryID
	if isReserved && len(sent) < replication.RequestLengthMax/2 {
		return "client:" + sent
	}
	return sent
}

// Origins finds the requests whose writes an update may have. The first change that names a request is never later than its first write,
// so a restore to before that change undoes the request. A request for which that is not certain is not named at all.
type Origins struct {
	IsArchived func() bool // whether the cluster has an archive

	shards [64]originShard // slots share them
}

type originShard struct {
	mu   sync.Mutex
	keys map[string]*keyOrigins // only those with requests in progress
}

// keyOrigins are the requests of one key.
type keyOrigins struct {
	writers []*writer
	// last has made the key's last update, which has named lastNamed. Nil: no request in progress has.
	last      *Request
	lastNamed []string
}

// writer is a request whose writes may be in the updates of others. The lock of its shard guards it.
type writer struct {
	id               string
	isSafe, isSocket bool
	isNamed          bool
	isMissed         bool // an update has not named it, and none before
}

// ShareWrites says that the service gets a guarded request now, and that its writes may be replicated with any context, as behind a
// sidecar. The archive then names the request in the key's changes until end is called.
func (o *Origins) ShareWrites(r *http.Request) (end func()) {
	c := RequestOf(r.Context())
	if c == nil || c.id == "" || c.Route.Key == nil || !o.IsArchived() {
		return func() {}
	}
	w := &writer{id: strings.Clone(c.id), isSafe: wire.IsSafeMethod(r.Method), isSocket: r.Header["Upgrade"] != nil}
	key, shard := string(c.Route.Key), o.shardOf(c.Route.Slot)
	shard.change(key, func(k *keyOrigins) { k.writers = append(k.writers, w) })
	c.shared.Store(w)
	return func() {
		shard.change(key, func(k *keyOrigins) {
			k.writers = slices.DeleteFunc(k.writers, func(other *writer) bool { return other == w })
		})
	}
}

func (o *Origins) shardOf(slot api.Slot) *originShard { return &o.shards[int(slot)%len(o.shards)] }

func (s *originShard) change(key string, change func(*keyOrigins)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	k := s.keys[key]
	if k == nil {
		if k = new(keyOrigins); s.keys == nil {
			s.keys = make(map[string]*keyOrigins)
		}
		s.keys[key] = k
	}
	if change(k); len(k.writers) == 0 && k.last == nil {
		delete(s.keys, key)
	}
}

// Of describes an update of a key.
func (o *Origins) Of(ctx context.Context, slot api.Slot, key []byte) replication.Origin {
	origin, hasIDs := keyops.OriginOf(ctx)
	c, name, shard := RequestOf(ctx), string(key), o.shardOf(slot)
	if hasIDs {
		shard.change(name, func(k *keyOrigins) { k.last, k.lastNamed = nil, nil })
		return origin
	}
	shard.change(name, func(k *keyOrigins) {
		if c != nil && c.hasEnded.Load() {
			c = nil
		}
		isOwnKey := c != nil && string(c.Route.Key) == name
		if c != nil && c.id != "" {
			if own := c.shared.Load(); own == nil || !isOwnKey || !own.isMissed {
				origin.Requests = []string{c.id}
			}
		}
		origin.Requests = k.nameWriters(origin.Requests)
		// A request that the last update has named, and that has left since, may have its response: that moment must stay restorable.
		isOpen := isOwnKey && !c.hasResponded.Load()
		origin.Continues = isOpen && k.last == c && c.Appended.Load() &&
			!slices.ContainsFunc(k.lastNamed, func(id string) bool { return !slices.Contains(origin.Requests, id) })
		if k.last, k.lastNamed = nil, nil; isOpen {
			k.last, k.lastNamed = c, origin.Requests
			c.listedIn.Store(shard)
		}
	})
	return origin
}

// nameWriters adds the requests that may have written. A socket is named only once, and a safe request only by its own updates.
func (k *keyOrigins) nameWriters(named []string) []string {
	for _, w := range k.writers {
		mayHaveWritten := !w.isSafe || w.isSocket && !w.isNamed
		switch {
		case slices.Contains(named, w.id):
			w.isNamed = true
		case mayHaveWritten && !w.isMissed && len(named) < replication.RequestsMax:
			named, w.isNamed = append(named, w.id), true
		default:
			w.isMissed = !w.isNamed
		}
	}
	return named
}

// end is called when a request's handler has returned. Later updates with its context are not its own.
func (c *Request) end() {
	c.hasEnded.Store(true)
	if shard := c.listedIn.Load(); shard != nil {
		shard.change(string(c.Route.Key), func(k *keyOrigins) {
			if k.last == c {
				k.last, k.lastNamed = nil, nil
			}
		})
	}
}
