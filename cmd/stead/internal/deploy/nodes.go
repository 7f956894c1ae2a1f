package deploy

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/nodecall/releasecall"
	"github.com/stead-io/stead/internal/nodecall/releasecall/census"
	"github.com/stead-io/stead/internal/slotclient"
)

const (
	piecesAtOnce = 4
	nodesAtOnce  = 32
	// nodePatience is for how long a node may fail to respond although it is not down, and censusPatience how long a slot may.
	nodePatience   = time.Minute
	censusPatience = 10 * time.Second
)

// Nodes sends the requests of package releasecall.
type Nodes struct {
	Client   *slotclient.Client
	Revision uint64 // of the api.ProgramList that a node must have
	// Progress is called one at a time.
	Progress func(done, all int, text string)
	// Warn gets what a node says about a release. It may be nil, and is called at any time.
	Warn func(node api.NodeID, text string)
}

// each does some steps, several at a time, until one fails. format has two %d.
func (n Nodes) each(ctx context.Context, count, limit int, format string, do func(ctx context.Context, index int) error) error {
	var mu sync.Mutex
	done := -1
	advance := func() {
		mu.Lock()
		defer mu.Unlock()
		if done++; count > 0 && format != "" {
			n.Progress(done, count, fmt.Sprintf(format, done, count))
		}
	}
	advance()
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(limit)
	for index := range count {
		group.Go(func() error {
			err := do(ctx, index)
			if err == nil {
				advance()
			}
			return err
		})
	}
	return group.Wait()
}

// Upload returns when the files of a staged release are replicated.
func (n Nodes) Upload(ctx context.Context, b *Bundle) error {
	return n.upload(ctx, b.Pieces, b.piece)
}

func (n Nodes) upload(ctx context.Context, digests []string, content func(index int) *io.SectionReader) error {
	return n.each(ctx, len(digests), piecesAtOnce, "%d of %d pieces uploaded", func(ctx context.Context, i int) error {
		return n.Client.Retry(ctx, n.slotOf(digests[i]), func(node ring.Node) error {
			piece, target := content(i), releasecall.PieceTarget(digests[i], n.Revision)
			return n.Client.Call(ctx, node, slotclient.Request{Method: http.MethodPut, Target: target, Content: piece, Size: piece.Size()}, nil)
		})
	})
}

// CheckStored returns nil if the cluster has some pieces. After a restore it may not, although the nodes still have the files.
func (n Nodes) CheckStored(ctx context.Context, pieces []string) error {
	return n.each(ctx, len(pieces), piecesAtOnce, "", func(ctx context.Context, i int) error {
		counted, err := n.count(ctx, []api.Slot{n.slotOf(pieces[i])}, "")
		if err == nil && !slices.Contains(counted.Pieces, pieces[i]) {
			return errors.New("the cluster lacks the files of the last release; add --dir or --image")
		}
		return err
	})
}

// Delete deletes pieces that no release has.
func (n Nodes) Delete(ctx context.Context, pieces []string) error {
	return n.each(ctx, len(pieces), piecesAtOnce, "%d of %d pieces deleted", func(ctx context.Context, i int) error {
		return n.Client.CallSlot(ctx, n.slotOf(pieces[i]), slotclient.Request{Method: http.MethodDelete, Target: releasecall.PieceTarget(pieces[i], n.Revision)}, nil)
	})
}

func (n Nodes) slotOf(digest string) api.Slot {
	return n.Client.View().Slot(releasecall.PieceKey(digest))
}

func (n Nodes) post(path string, body any) slotclient.Request {
	return slotclient.Request{Method: http.MethodPost, Target: fmt.Sprintf("%s?revision=%d", path, n.Revision), Body: body}
}

// Prepare returns when each node has done what is asked, or is down. It names those that are down.
func (n Nodes) Prepare(ctx context.Context, asked releasecall.Prepare) (down []string, err error) {
	nodes := slices.DeleteFunc(slices.Clone(n.Client.View().Table.Nodes), func(node ring.Node) bool { return node.ID == "" })
	down, format := make([]string, len(nodes)), ""
	if asked.Release > 0 {
		format = "%d of %d nodes prepared"
	}
	err = n.each(ctx, len(nodes), nodesAtOnce, format, func(ctx context.Context, i int) error {
		isUp, err := n.prepare(ctx, nodes[i].ID, asked)
		if !isUp {
			down[i] = string(nodes[i].ID)
		}
		return err
	})
	if down = slices.DeleteFunc(down, func(id string) bool { return id == "" }); err == nil && len(down) == len(nodes) {
		err = errors.New("no node is up")
	}
	return down, err
}

func (n Nodes) prepare(ctx context.Context, id api.NodeID, asked releasecall.Prepare) (isUp bool, err error) {
	for responded := time.Now(); ; {
		view := n.Client.View()
		node, exists := view.Table.Node(view.Table.IndexOf(id))
		if !exists || node.Status == ring.StatusDown {
			return false, nil
		}
		var prepared releasecall.Prepared
		switch err := n.Client.Call(ctx, node, n.post(releasecall.PreparePath, asked), &prepared); {
		case err == nil && !prepared.IsDone:
			responded = time.Now()
		case errors.Is(err, slotclient.ErrAgain) && ctx.Err() == nil && time.Since(responded) < nodePatience:
			_ = n.Client.Renew(ctx, view) // without the control plane, the old ring may still be right
		default:
			if prepared.Warning != "" && n.Warn != nil {
				n.Warn(id, prepared.Warning)
			}
			return true, err
		}
	}
}

// Try starts a key's program. If that has the release, it returns the program's crash within releasecall.WatchTime, or nil.
func (n Nodes) Try(ctx context.Context, key []byte, release int) (*api.FailedStart, error) {
	target := slotclient.KeyTarget(fmt.Sprintf("%s?watch=%d", releasecall.StartPath, release), key)
	for {
		var started releasecall.Started
		err := n.Client.Retry(ctx, n.Client.View().Slot(key), func(node ring.Node) error {
			err := n.Client.Call(ctx, node, slotclient.Request{Method: http.MethodPost, Target: target, IsWrite: true}, &started)
			if problem, isProblem := errors.AsType[*api.Problem](err); isProblem && problem.Code == api.CodeKeySuspended {
				return problem // the program has failed, which a later success must not hide
			}
			return err
		})
		if err != nil || started.Result != releasecall.Starting {
			return started.Crash, err
		}
	}
}

// Missing asks each primary once for the keys whose release is missing. With an error, it returns what it has found.
func (n Nodes) Missing(ctx context.Context) (keys releasecall.ByRelease[releasecall.KeyCount], err error) {
	var mu sync.Mutex
	unanswered := n.Client.AskPrimaries(ctx, slotclient.Rounds{Slots: n.Client.AllSlots()}, func(b *slotclient.Batch) error {
		var found releasecall.Missing
		if err := n.Client.Call(ctx, b.Node, n.post(releasecall.MissingPath, b.Slots), &found); err != nil {
			return err
		}
		b.Done(found.Slots...)
		mu.Lock()
		defer mu.Unlock()
		keys.Merge(found.Keys, (*releasecall.KeyCount).Add)
		return nil
	})
	if len(unanswered) > 0 {
		err = errors.New(slotclient.Reason(unanswered[0].Err))
	}
	return keys, err
}

// Census counts the keys of all slots. With an error, it returns what it has counted.
func (n Nodes) Census(ctx context.Context) (releasecall.Census, error) {
	return n.count(ctx, n.Client.AllSlots(), "")
}

// Plan is Census with the plan of a rollback without data. For one key, it counts only that key's slot.
func (n Nodes) Plan(ctx context.Context, plan releasecall.Plan) (releasecall.Census, error) {
	slots := n.Client.AllSlots()
	if key, err := api.DecodeKey(plan.Key); err == nil {
		slots = []api.Slot{n.Client.View().Slot(key)}
	}
	encoded, _ := json.Marshal(plan) // it has only text and numbers
	return n.count(ctx, slots, "&plan="+url.QueryEscape(string(encoded)))
}

func (n Nodes) count(ctx context.Context, slots []api.Slot, query string) (total releasecall.Census, err error) {
	total, missing := census.Take(ctx, n.Client, slotclient.Rounds{Slots: slots, Patience: censusPatience}, n.Revision, query)
	if len(missing) > 0 {
		err = fmt.Errorf("cannot count the keys of %d slots: %s", len(slots)-len(total.Slots), slotclient.Reason(missing[0].Err))
	}
	return total, err
}
