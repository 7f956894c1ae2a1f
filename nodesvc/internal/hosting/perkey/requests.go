package perkey

import (
	"context"
	"errors"
	"net"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/http/upstream"
	"github.com/stead-io/stead/internal/pace"
	"github.com/stead-io/stead/nodesvc/internal/chans"
	"github.com/stead-io/stead/nodesvc/internal/hosting/keylog"
	"github.com/stead-io/stead/nodesvc/internal/node/guard"
	"github.com/stead-io/stead/nodesvc/internal/state/gate"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir"
)

// Requests brings requests to the programs of their keys, and takes those that programs send to the sidecar. It implements gate.Keeper.
type Requests struct {
	config *Config
	roster *roster
	dirs   *keydir.Host
	trials *Trials
	logs   *keylog.Book
	recent *recentCounts
	growth *growthGuard
}

// Options implements gate.Keeper.
func (*Requests) Options() gate.Options { return gate.Options{} }

// Begin implements gate.Keeper. It returns when the key's program is ready, or has the proxy send the request again.
func (q *Requests) Begin(r *gate.Request) (gate.Visit, error) {
	if r.Key == nil {
		return nil, api.NewProblem(api.CodeNoKey, "each key has a program of its own, and the request has no key")
	}
	if r.HTTP.Header[api.HeaderAlarm] != nil { // before the wake, so that a program that schedules it at its start does not replace it
		if err := guard.BeginAlarm(r.HTTP); err != nil {
			return nil, err
		}
	}
	arrived := time.Now()
	var waiting context.Context
	for {
		a, hasJoined, err := q.join(r)
		if err != nil {
			return nil, err
		}
		if hasJoined && chans.IsClosed(a.ready) && waiting == nil {
			return a.run.beginVisit(r, arrived)
		}
		if waiting == nil {
			var cancel context.CancelFunc
			waiting, cancel = q.config.Node.Requests.Patience(r.HTTP)
			defer cancel()
		}
		if isReady, err := q.await(waiting, a, hasJoined, r.HTTP.Header[api.HeaderAlarm] == nil); isReady {
			return a.run.beginVisit(r, arrived)
		} else if errors.Is(err, errShell) { // this code costs the alarm no attempt
			return nil, api.NewProblem(api.CodeServiceUnhealthy, "%s", errShell.Detail)
		} else if err != nil {
			return nil, err
		}
	}
}

// join returns the activation of a request's key, which it wakes if need be. Unless the request has joined it, it has to wait for its end.
func (q *Requests) join(r *gate.Request) (a *activation, hasJoined bool, err error) {
	a = q.roster.of(r.Key)
	mayCreate := q.config.CreateOnRequest && !guard.IsAlarmOrJob(r.HTTP)
	if a == nil && !mayCreate {
		mayCreate, err = q.checkKnown(r)
		if err != nil {
			return nil, false, err
		}
	}
	if err := q.growth.admit(r); err != nil {
		return nil, false, err
	}
	return q.roster.join(r.Key, r.Slot, mayCreate, r.HTTP.Header[api.HeaderJob] != nil)
}

// checkKnown returns an error for a key that does not exist, once the replicas have confirmed that. With CreateOnRequest or for a group, the
// request or alarm may create its key, unless it was deleted with the key while it waited.
func (q *Requests) checkKnown(r *gate.Request) (mayCreate bool, err error) {
	check := func() error {
		version, err := q.config.Store.DirectoryVersion(r.Slot, r.Key)
		if err == nil && version == 0 {
			return errUnknown()
		}
		return err
	}
	if check() == nil || q.dirs.Local.IsLastCopy(r.Slot, r.Key) {
		return false, nil
	}
	if q.config.CreateOnRequest || q.config.isGroup(r.Key) {
		return true, guard.BeginAlarm(r.HTTP)
	}
	return false, q.config.Node.Read(r.HTTP.Context(), r.Key, check)
}

// joinReady returns the key's activation when its program is ready. After a success, the caller leaves it.
func (q *Requests) joinReady(ctx context.Context, key []byte, isJob bool) (a *activation, err error) {
	slot, err := q.config.slotOf(key)
	for isReady := false; err == nil && !isReady; {
		var hasJoined bool
		a, hasJoined, err = q.roster.join(key, slot, false, isJob)
		if err == nil {
			isReady, err = q.await(ctx, a, hasJoined, false)
		}
	}
	return a, err
}

// await waits until an activation that the request has joined is ready, or until an activation has ended. Without one, it waits for a moment.
func (q *Requests) await(ctx context.Context, a *activation, hasJoined, waitsForShell bool) (isReady bool, err error) {
	if a == nil {
		if pace.Sleep(ctx, time.Millisecond) != nil {
			return false, q.config.errStarting()
		}
		return false, nil
	}
	var ready, hasShell chan struct{}
	if hasJoined {
		ready = a.ready
	} else if !waitsForShell {
		hasShell = a.hasShell
	}
	select {
	case <-hasShell:
		return false, errShell
	case <-ready:
		if ctx.Err() == nil { // otherwise the proxy may have stopped waiting
			return true, nil
		}
	case <-a.ended:
		if hasJoined {
			q.roster.leave(a, false)
			return false, a.err
		}
		return false, nil
	case <-ctx.Done():
	}
	if hasJoined {
		q.roster.leave(a, false)
	}
	return false, q.config.errStarting()
}

// Dial connects to the program at a target when its listener has room. It calls dial, unless the port is in the program's own network.
func (q *Requests) Dial(ctx context.Context, to upstream.Target, dial func() (net.Conn, error)) (net.Conn, error) {
	_, p := q.roster.withToken(string(to.Node))
	if p == nil {
		return nil, errCrashed
	}
	check := func() error {
		_, still := q.roster.withToken(string(to.Node))
		if still == nil { // another key's program may have the port by now
			return errCrashed
		}
		return nil
	}
	return p.Dial(ctx, to.Address, check, dial)
}
