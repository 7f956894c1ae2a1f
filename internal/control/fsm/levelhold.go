package fsm

// A hold is stored as the progress of two webhooks that do not exist, because released members and their snapshots have it in that form.
// The one with the later index counts.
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
