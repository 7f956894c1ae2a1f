package doctor

import (
	"strings"
	"time"

	"github.com/stead-io/stead/api"
)

// Facts is what Gather found out. What it could not find out is nil, or has an error.
type Facts struct {
	Here    string       // the process or machine from which Gather sent its requests
	Silence string       // if Cluster is nil: why no member responded
	Unknown bool         // if Cluster is nil: a member has rejected the certificate or token
	Refusal error        // if Cluster is nil: a member does not know the service
	Cluster *api.Cluster // from the member that has applied the most log entries; nil if none responded
	Members []Member
	// Tunnels are the responses from first addresses that are no member's own, if members are out of reach. It is not known which
	// member has sent one.
	Tunnels  []Member
	Apart    []OtherCluster // members that belong to another control plane
	Nodes    *api.NodeList
	Proxies  *api.ProxyList
	Traffic  *api.Traffic // of the last minute
	Load     *api.ClusterLoad
	Domains  *api.DomainStatus
	Programs *api.ProgramList
	// KeyAlarms are requests that the service gets later. Cluster.Alarms has the warnings.
	KeyAlarms *api.AlarmSummary
	Builds    []Build // of proxies; those of members are in Members
	Changes   []api.Change
	Ports     []Port
	// LeftStates are those of the last 24 hours, the newest first.
	LeftStates []LeftState
	// ReportsOverdue says that Gather has waited, but has found no leader with all reports of nodes and proxies.
	ReportsOverdue bool
	// Certificates has one element for each member, node and proxy.
	Certificates []Certificate
	// Restrictions are the keys that are suspended or suspects.
	Restrictions *api.Restrictions
	// Erasures are those that are in progress.
	Erasures *api.ErasureList
	// Archive is nil if the cluster cannot have one, or ArchiveErr says why it is not known.
	Archive    *api.ArchiveStatus
	ArchiveErr error
	// Bucket is what a node has found in the archive's bucket, or BucketErr says why none could look. Both are nil if none was asked.
	Bucket    *api.ArchiveCheck
	BucketErr error
	// Commits says that the leader has committed an entry, or CommitErr why it has not. Neither is set if that was not checked.
	Commits    bool
	CommitErr  error
	CommitTook time.Duration
	// NodesFull reports for each node whether its disk is nearly full. It lacks nodes that do not export this.
	NodesFull map[api.NodeID]bool
	// WrongNodes says for each node whose address another node uses which one that is.
	WrongNodes map[api.NodeID]string
	// CutOff has the ids of the nodes that are down although they run. NodesUnasked means that Gather could not find that out.
	CutOff       []string
	NodesUnasked bool
	// MissingReleases are those that the nodes have found. MissingReleasesErr says why some keys were not checked.
	MissingReleases    []MissingRelease
	MissingReleasesErr error

	isForwarded bool // see gatherer
}

// Member is a control-plane member.
type Member struct {
	api.Member               // from the list of members
	Err        error         // why it did not respond
	Own        *api.Cluster  // its own response
	Ahead      time.Duration // of its clock, compared with this machine's
	Unsure     time.Duration // the precision of Ahead
	Series     Series        // its metrics, empty if they are not available
	// IsOutOfReach says that it runs, as the cluster knows, although Err is set.
	IsOutOfReach bool

	isTunnel bool // it is in Facts.Tunnels
}

// OtherCluster is a member whose list of members has none in common with the cluster's.
type OtherCluster struct {
	API string
	Own *api.Cluster
}

// Label returns the member's name, or its id if it has none.
func (m Member) Label() string {
	if m.Name != "" {
		return m.Name
	}
	return string(m.ID)
}

// process returns the member as a list of several kinds of processes names it.
func (m Member) process() string {
	if m.isTunnel {
		return m.Label()
	}
	return "member " + m.Label()
}

// Build is the build of a process.
type Build struct{ Process, Build string }

// Port is an address that a process advertises.
type Port struct {
	Owner   string // such as "node n1"
	Address string
	Err     error // why this machine cannot connect to it
}

// Series has the metrics of a process, by name including labels.
type Series map[string]float64

// build returns the version and revision in stead_build_info, "" if it is missing.
func (s Series) build() string {
	for name := range s {
		if labels, found := strings.CutPrefix(name, "stead_build_info{"); found {
			version, revision := labelOf(labels, "version"), labelOf(labels, "revision")
			return strings.TrimSpace(version + " " + revision[:min(len(revision), 12)])
		}
	}
	return ""
}

func labelOf(labels, name string) string {
	_, rest, _ := strings.Cut(","+labels, ","+name+`="`)
	value, _, _ := strings.Cut(rest, `"`)
	return value
}
