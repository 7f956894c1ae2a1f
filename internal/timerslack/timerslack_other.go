//go:build !linux

package timerslack

// RaiseAndReexec does nothing: only Linux has a timer slack.
func RaiseAndReexec() {}

// WithOriginal calls start.
func WithOriginal(start func() error) error { return start() }
