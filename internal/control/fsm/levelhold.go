package fsm

// A hold keeps the way back to f6cd4ee1, so it must survive in that release's members and snapshots, which stop at a new command and drop a
// new field. It is therefore stored as the progress of two webhooks that do not exist. The one with the later index counts.
const (
	levelHeld     = "level=hold"
	levelReleased = "level=auto"
)

// HoldLevel returns the command after which the level does not rise by itself, or does so again.
func HoldLevel(s *State, hold bool) Command {
	if hold {
		return WebhookProgress{Webhook: levelHeld, Index: s.Index}
	}
	return WebhookProgress{Webhook: levelReleased, Index: s.Index}
}

// IsLevelHeld reports whether an operator holds the level.
func IsLevelHeld(s *State) bool {
	held, isKnown := s.Delivery(levelHeld)
	released, _ := s.Delivery(levelReleased)
	return isKnown && held >= released
}
