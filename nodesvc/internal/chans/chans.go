// Package chans reads channels that announce an event by being closed.
package chans

// IsClosed reports whether a channel is closed, without waiting. Nothing may be sent on it. A nil channel is never closed.
func IsClosed(channel <-chan struct{}) bool {
	select {
	case <-channel:
		return true
	default:
		return false
	}
}
