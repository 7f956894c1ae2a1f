package api

// MemberStage is the stage that a control-plane member has reached between being added and being removed.
type MemberStage string

const (
	// StageVoter is a member with a vote. Each write needs a majority of them.
	StageVoter MemberStage = "voter"
	// StageCatchingUp is a member that receives the log. It gets a vote when it has caught up with the leader.
	StageCatchingUp MemberStage = "catching_up"
	// StageAwaited is a member that was added, but whose process has not joined yet.
	StageAwaited MemberStage = "awaited"
	// StageLeaving is a member that leaves when its replacement has a vote.
	StageLeaving MemberStage = "leaving"
	// StageUnlisted is a process that wants to join, but was not added.
	StageUnlisted MemberStage = "unlisted"
)

// MemberList is the response to GET /v1/members.
type MemberList struct {
	Members []Member `json:"members"`
	Leader  MemberID `json:"leader,omitempty"`
	Term    uint64   `json:"term"`
	Applied uint64   `json:"applied"` // index of the last log entry that the responding member has applied
	// NotFollowing names the processes, such as "node n1", whose beats in the last minute did not ask for the members. They know only
	// those with which they were started. Only the leader knows.
	NotFollowing []string `json:"not_following,omitempty"`
}

// MemberAdd is the body of POST /v1/members.
type MemberAdd struct {
	Name string `json:"name"`
	// Replaces is the name or id of a member that leaves when the new one has a vote. It can be the same name, for a
	// member that has lost its disk.
	Replaces string `json:"replaces,omitempty"`
}
