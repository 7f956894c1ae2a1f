package api

// MetaSource is the entry of Registration.Meta that names the list from which a static node was made, such as a DNS name. Such a list knows
// which of its servers has an address. So a registration may take the address of another node of the same source, which then is down.
const MetaSource = "stead.source"

// SourceLevel is the cluster level from which on members treat the nodes of a source in that way, and keep Node.GoneSince.
const SourceLevel = 17

// ReasonGone is the parameter reason of a drain whose node is missing from its source.
const ReasonGone = "gone"

// Source returns the source of a static node, or "".
func (r Registration) Source() string {
	if r.Lease != LeaseNone {
		return ""
	}
	return r.Meta[MetaSource]
}
