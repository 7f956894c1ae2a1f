package perkey

import "context"

// storeAtLeaving stores all usage as soon as the node begins to stop. Its replicas may be stopping too, and end before they learn of that.
func (k *Keeper) storeAtLeaving() {
	select {
	case <-k.config.Leaving:
		k.Usage.Flush(k.life.open)
	case <-k.life.open.Done():
	}
}

// Finish stops the programs that still run after the node has left. It returns when their last writes, usage and logs are stored, or
// cannot be, or when ctx ends.
func (k *Keeper) Finish(ctx context.Context) {
	running := k.roster.matching((*activation).serves)
	for _, a := range running {
		a.stop()
	}
	for _, a := range running {
		_ = a.awaitEnd(ctx) // Abandon ends it then
	}
	k.Usage.StopDeferring(ctx)
	k.Logs.StopDeferring(ctx)
}
