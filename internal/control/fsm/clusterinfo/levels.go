package clusterinfo

// The levels at which the effect of a command changes. Recorded logs have entries from below them. Level 17 is in package api.
const (
	// EventsLevel is the level from which on changes carry the log index of their last update, which events need.
	EventsLevel = 2
	// ManagedLevel is the level from which on nodes can replicate their slots and hand them over.
	ManagedLevel = 3
	// H2CLevel is the level from which on nodes can have HTTP/2 addresses.
	H2CLevel = 4
	// AddKeysLevel is the level from which on key rules can be added after the others without force.
	AddKeysLevel = 5
	// StopsLevel is the level from which on nodes that stop stay in sync, followers whose processes have ended
	// leave in-sync sets at once, and overtaken changes are superseded.
	StopsLevel = 7
	// DirectLevel is the level from which on clients and nodes can exchange large bodies directly.
	DirectLevel = 8
	// KindLevel is the level from which on the cluster's kind of service can be set, and the state machine refuses other kinds.
	KindLevel = 10
	// OlderDisksLevel is the cluster level from which on the control plane recognizes a node that returns with an older disk.
	OlderDisksLevel = 10
	// ArchiveLevel is the level from which on a cluster can have an archive.
	ArchiveLevel = 11
	// KeyOperationsLevel is the cluster level from which on keys can be copied, deleted and limited, jobs run, and alarms repeat.
	KeyOperationsLevel = 11
	// RecoveryLevel is the level from which on a cluster keeps records of erasures, restores many keys as a job, pauses single alarms, and
	// rotates the archive's key.
	RecoveryLevel = 12
	// DiskFaultsLevel is the cluster level from which on a slot remembers each replica that leaves its in-sync set, until another has joined,
	// and a node can report the slots that damaged files have cost it.
	DiskFaultsLevel = 13
	// LivesLevel is the cluster level from which on keys have ids of their lives, and the cluster remembers what deleted keys had.
	LivesLevel = 13
	// OrdersLevel is the cluster level from which on a new leader resumes an order, and the ACME account can be replaced.
	OrdersLevel = 13
	// PipelineLevel is the cluster level from which on releases have messages, and a program can be that of new keys.
	PipelineLevel = 13
	// SteadyLevel is the level from which on a node that was silent leads only when it is steady again, and a node that has missed
	// a plan causes another one when it returns.
	SteadyLevel = 14
	// EveryLifeLevel is the cluster level from which on every new key of --per-key gets an id of its life, also without releases. Usage is
	// stored by life from then on, and the restore of a slot follows lives.
	EveryLifeLevel = 15
	// ImageLevel is the cluster level from which on a release can be a container image.
	ImageLevel = 15
	// CutsLevel is the cluster level from which on the leader marks nodes as cut off.
	CutsLevel = 16
	// HistoryLevel is the cluster level from which on every move of a primary belongs to a change, and the history outlasts the newest
	// 1,000 changes.
	HistoryLevel = 16
	// LikeDockerLevel is the cluster level from which on a release can have Release.LikeDocker, and an image a health check.
	LikeDockerLevel = 16
)
