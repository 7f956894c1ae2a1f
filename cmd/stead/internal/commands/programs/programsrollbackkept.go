package programs

import (
	"fmt"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
)

// adviseKept says what to do for the keys that a rollback with data leaves on its release.
func (r *rollout) adviseKept(release int, details api.RollbackDetails) {
	forKey := fmt.Sprintf("stead programs rollback %s --release %d --key KEY", r.name, release)
	correct := fmt.Sprintf("deploy a correction: stead deploy %s --dir DIR", r.name)
	keepData := correct + "; or, if the older code can use a key's data as it is: " + forKey
	for _, group := range []struct {
		reason       api.StayReason
		what, advice string
	}{
		{api.StaysPinned, "with a pin", "roll back each: " + forKey + " --with-data; for a key that began on this release, leave out --with-data"},
		{api.StaysNew, "without earlier data", keepData},
		{api.StaysUnarchived, "whose upgrade the archive lacks", keepData},
		{api.StaysPruned, "whose former release was removed", correct},
	} {
		var keys []string
		for _, d := range details.Keys {
			if d.Stays == group.reason {
				keys = append(keys, d.Key)
			}
		}
		if len(keys) == 0 {
			continue
		}
		names := output.PrintableKeys(keys[:min(len(keys), decisionsShown)])
		if len(keys) > decisionsShown || details.More > 0 {
			names += ", …"
		}
		r.session.Out.Say("keys %s stay on release %d: %s\n  %s", group.what, release, names, group.advice)
	}
}
