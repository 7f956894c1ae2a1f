package main

import "github.com/stead-io/stead/api/client"

// warnOfSlotCount is for a command that gives the cluster the settings in a source, such as a backup, whose ring has 2^bits slots. It is
// no refusal, because an operator who has lost a cluster rarely starts the new one with the same --slots.
func warnOfSlotCount(s *clientCommand, source string, bits int) {
	cluster, err := s.Client.Cluster(client.WithConsistency(s.Context(), "stale"))
	if err != nil || cluster.Settings.SlotBits == bits { // after an error, the result of the restore still says it
		return
	}
	had := cluster.Settings.SlotBits
	s.out.say("warning: this cluster has %d slots, and gets the %d of the %s. A restore cannot put keys into other slots.", 1<<had, 1<<bits, source)
	if had > bits {
		s.out.say("To move keys to a cluster with more slots, see docs/operating/more-slots.md.")
	}
}
