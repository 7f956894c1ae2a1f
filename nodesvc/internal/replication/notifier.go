package replication

import (
	"context"
	"time"
)

// notifier runs the rounds in which a node sends what may wait a little: how far slots are committed, and acknowledgements of chunks.
type notifier struct {
	due chan struct{} // holds one if there is something to send
}

// soon has run do another round.
func (n notifier) soon() { trySend(n.due, struct{}{}) }

// run calls send every commitInterval, while there is something to send.
func (n notifier) run(ctx context.Context, send func()) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-n.due:
		}
		time.Sleep(commitInterval)
		send()
	}
}
