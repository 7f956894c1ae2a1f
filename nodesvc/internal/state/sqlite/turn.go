package sqlite

import "context"

// turn lets one goroutine at a time work on the files of a key. It holds one while it is taken.
type turn chan struct{}

func (t turn) take() { t <- struct{}{} }

// await takes the turn, unless ctx ends first.
func (t turn) await(ctx context.Context) bool {
	if t.try() { // to wait for a hold's context costs a goroutine
		return true
	}
	select {
	case t <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}

// try takes the turn if it is free.
func (t turn) try() bool {
	select {
	case t <- struct{}{}:
		return true
	default:
		return false
	}
}

func (t turn) end() { <-t }
