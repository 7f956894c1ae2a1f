package backups

import (
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
	"github.com/stead-io/stead/cmd/stead/internal/commands/keys/lives"
)

// FormerOwnersWarning is for a command that returns all keys to a moment.
const FormerOwnersWarning = "a name that was deleted and used again since then returns to its former owner, with that owner's data"

// WarnOfLaterHosts is for a command that returns all keys to a moment. It leaves the hosts of keys without ids of lives as they are.
func WarnOfLaterHosts(s *connection.Session, moment time.Time) {
	list, _ := s.Client.Domains(s.Context(), "") // the command fails too if no member responds
	later := slices.DeleteFunc(list.Domains, func(d api.Domain) bool { return d.Key == "" || !d.Added.After(moment) })
	later = lives.UnfollowedHosts(s, later)
	if len(later) > 0 {
		s.Out.Say("warning: added after that moment: %s, such as %s of key %s. If a key's name has got a new owner since, the new owner's host "+
			"leads to the former one's data. Suspend such keys; stead domains -o json says when each host was added.",
			output.Plural(len(later), "host"), later[0].Host, output.PrintableKey(later[0].Key))
	}
}

// WarnOfSlotCount is for a command that gives the cluster the settings in a source, such as a backup, whose ring has 2^bits slots. It is
// no refusal, because an operator who has lost a cluster rarely starts the new one with the same --slots.
func WarnOfSlotCount(s *connection.Session, source string, bits int) {
	cluster, err := s.Client.Cluster(client.WithConsistency(s.Context(), "stale"))
	if err != nil || cluster.Settings.SlotBits == bits { // after an error, the result of the restore still says it
		return
	}
	had := cluster.Settings.SlotBits
	s.Out.Say("warning: this cluster has %d slots, and gets the %d of the %s. A restore cannot put keys into other slots.", 1<<had, 1<<bits, source)
	if had > bits {
		s.Out.Say("To move keys to a cluster with more slots, see docs/operating/nodes.md#too-few-slots.")
	}
}
