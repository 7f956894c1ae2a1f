package api

// InSyncSafe is the MinInSync with which no acknowledged write is on one disk alone.
const InSyncSafe = 2

// ReplicasFor returns the number of replicas in a cluster with so many nodes that are not drained.
func (s Settings) ReplicasFor(nodes int) int {
	switch {
	case !s.AutoReplicas:
		return s.Replicas
	case s.AutoMinInSync:
		return min(max(nodes, 1), ReplicasMax)
	default:
		return min(max(nodes, 1, s.MinInSync), ReplicasMax)
	}
}

// WithoutNodes returns the settings with which a cluster begins.
func (s Settings) WithoutNodes() Settings {
	s.Replicas = s.ReplicasFor(0)
	if s.AutoMinInSync {
		s.MinInSync = 0
	}
	return s
}
