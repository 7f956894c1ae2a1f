package audit

import (
	"context"
	"log/slog"
	"slices"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/node/slotaccess"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
)

// steadyNode serves all slots, and hands none over.
type steadyNode struct{ Node }

func (steadyNode) HoldSlot(ctx context.Context, _ []byte, during func(context.Context)) error {
	during(ctx)
	return nil
}

func (steadyNode) BeforeHandover(ctx context.Context, _ []byte, _ func(context.Context)) error {
	<-ctx.Done()
	return ctx.Err()
}

func (steadyNode) DelayHandover(ctx context.Context, _ []byte) (*slotaccess.HandoverDelay, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

// placingKeeper finds a difference when it opens its only key, and puts the file back before any step.
type placingKeeper struct{ queue *Queue }

func (*placingKeeper) Files(api.Slot) ([]File, error) {
	return []File{{Name: keystate.Name{Key: []byte("acme")}, Standing: Audited}}, nil
}

func (k *placingKeeper) Audit(_ context.Context, name keystate.Name) error {
	k.queue.Count(name.Key, "acme/page", &Difference{What: "its bytes differ"})
	k.queue.Forget(name)
	return nil
}

// TestCheckNamesEveryDifference: also one that a keeper finds outside of a step.
func TestCheckNamesEveryDifference(t *testing.T) {
	a, keeper := New(Config{Logger: slog.New(slog.DiscardHandler)}), new(placingKeeper)
	defer a.Close()
	keeper.queue, a.node = a.For(keeper), steadyNode{}
	if differed, err := a.Check(t.Context(), 0); err != nil || !slices.Equal(differed, []string{"acme/page"}) {
		t.Error(differed, err)
	}
}
