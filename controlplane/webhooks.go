package controlplane

import (
	"context"
	"sync"

	"github.com/stead-io/stead/internal/control/fsm"
)

// startWebhooks starts sending events. The function it returns stops that, and waits until no request is in progress.
func (s *service) startWebhooks(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	s.webhooks.Resume()
	running.Go(func() { s.webhooks.Run(ctx) })
	return func() {
		cancel()
		running.Wait()
	}
}

// webhookLog implements webhooks.Log on the replicated state.
type webhookLog struct {
	*localReplica
	proposer *proposer
}

// Delivered implements webhooks.Log.
func (w webhookLog) Delivered(ctx context.Context, progress fsm.WebhookProgress) error {
	_, err := w.proposer.Propose(ctx, bySystem, progress)
	return err
}
