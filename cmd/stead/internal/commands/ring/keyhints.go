package ring

import (
	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
)

// sayHint says that a question was probably about another key.
func sayHint(out *output.Printer, hint *api.KeyHint) {
	if hint == nil {
		return
	}
	likely, err := api.DecodeKey(hint.Likely)
	if err != nil || len(likely) == 0 {
		out.Say("%s", hint.Reason)
		return
	}
	out.Say("%s; did you mean %q?", hint.Reason, likely)
}

// sayAbsence says that an earlier location is only that of the key's slot.
func sayAbsence(out *output.Printer, absence *api.KeyAbsence) {
	switch {
	case absence == nil:
	case absence.Created.IsZero():
		out.Say("the key was deleted at %s; unless it was written again, this is only where its slot was", formatExactTime(absence.Deleted))
	default:
		out.Say("the key was created later, at %s; this is only where its slot was", formatExactTime(absence.Created))
	}
}
