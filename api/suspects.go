package api

import (
	"slices"
	"time"
)

// Limits of suspects and suspended keys.
const (
	SuspectsMax     = 256  // keys in a SuspectReport
	RestrictionsMax = 1024 // keys that a cluster remembers
)

// ServiceFailure says how a service has failed. It decides how sure it is that a request was the cause.
type ServiceFailure string

// The failures of a service.
const (
	// ServiceCrashed is an end with a status other than 0, or by a signal such as SIGSEGV.
	ServiceCrashed ServiceFailure = "crashed"
	// ServiceFroze is a service that runs, and responds to nothing.
	ServiceFroze ServiceFailure = "froze"
	// ServiceKilled is an end that a person may have caused as well: by SIGKILL, or of a service that the sidecar has not started.
	ServiceKilled ServiceFailure = "killed"
	// ServiceUnclear is an end with status 0, or a failure just after the responses. One such failure suspends no key.
	ServiceUnclear ServiceFailure = "unclear"
)

// ServiceFailures lists all values of ServiceFailure.
var ServiceFailures = []ServiceFailure{ServiceCrashed, ServiceFroze, ServiceKilled, ServiceUnclear}

// SuspectReport is the body of POST /v1/nodes/{id}/suspects: the keys that were in progress when the node's service failed.
type SuspectReport struct {
	Failure ServiceFailure `json:"failure"`
	Detail  string         `json:"detail,omitempty"` // what the node has seen, for operators; at most 256 bytes
	// Keys are 1 to 256 different keys, encoded as in Stead-Key. The most likely cause comes first.
	Keys []string `json:"keys"`
}

// Validate returns a problem that names the first invalid field, or nil.
func (r SuspectReport) Validate() *Problem {
	if !slices.Contains(ServiceFailures, r.Failure) {
		return NewProblem(CodeInvalid, "%q is none of %v", Truncate(string(r.Failure)), ServiceFailures).InField("failure")
	}
	if len(r.Detail) > MetaTextMax || escapeUnprintable(r.Detail) != r.Detail {
		return NewProblem(CodeInvalid, "it is not printable text of at most %d bytes", MetaTextMax).InField("detail")
	}
	if len(r.Keys) == 0 || len(r.Keys) > SuspectsMax {
		return NewProblem(CodeInvalid, "there are %d, not 1 to %d", len(r.Keys), SuspectsMax).InField("keys")
	}
	for i, key := range r.Keys {
		if _, err := DecodeKey(key); err != nil {
			return NewProblem(CodeInvalid, "%q is %v", Truncate(key), err).InField("keys")
		}
		if slices.Contains(r.Keys[:i], key) {
			return NewProblem(CodeInvalid, "%q is repeated", Truncate(key)).InField("keys")
		}
	}
	return nil
}

// KeyStatus says how nodes restrict the requests and alarms of a key.
type KeyStatus string

// The statuses of a restricted key.
const (
	// KeySuspect means that the key runs while no other suspect does on its node.
	KeySuspect KeyStatus = "suspect"
	// KeySuspended means that its requests get key_suspended, and its alarms wait.
	KeySuspended KeyStatus = "suspended"
)

// Restriction is a key that is a suspect or suspended.
type Restriction struct {
	// Key is encoded as in Stead-Key. Only operators and nodes see it.
	Key      string    `json:"key,omitempty"`
	Status   KeyStatus `json:"status"`
	Since    time.Time `json:"since"`
	Until    time.Time `json:"until"`
	Offences int       `json:"offences,omitempty"` // how often the key was suspended lately
	Node     NodeID    `json:"node,omitempty"`     // whose service has failed
	Reason   string    `json:"reason"`
	// ByOperator says that an operator has suspended the key, until one resumes it. Until is then in the year 9999, and Node is empty.
	ByOperator bool `json:"by_operator,omitempty"`
	// Message is the operator's text for visitors.
	Message string `json:"message,omitempty"`
}

// Restrictions is the response to GET /v1/keys/suspended.
type Restrictions struct {
	Keys     []Restriction `json:"keys"`     // the suspended ones first
	Revision uint64        `json:"revision"` // changes with the list, except when a time ends
	Time     time.Time     `json:"time"`     // of the member's clock, by which the times count
	// Limits are only in the lists that nodes get, and only if there are any.
	Limits *LimitList `json:"limits,omitempty"`
	// Rebuild is there while the cluster is being rebuilt from an archive. All keys count as suspended then.
	Rebuild *ArchiveRebuild `json:"rebuild,omitempty"`
	// Programs are only in the lists that nodes get, and only if their revision is above 0.
	Programs *ProgramList `json:"programs,omitempty"`
}

// Of returns the keys with a status.
func (r Restrictions) Of(status KeyStatus) []Restriction {
	return slices.DeleteFunc(slices.Clone(r.Keys), func(key Restriction) bool { return key.Status != status })
}

// AfterFailures returns the list without the keys that operators have suspended.
func (r Restrictions) AfterFailures() Restrictions {
	r.Keys = slices.DeleteFunc(slices.Clone(r.Keys), func(key Restriction) bool { return key.ByOperator })
	return r
}

// WithoutKeys returns the list for those who may not see keys.
func (r Restrictions) WithoutKeys() Restrictions {
	r.Keys = slices.Clone(r.Keys)
	for i := range r.Keys {
		r.Keys[i].Key = ""
		if r.Keys[i].ByOperator {
			r.Keys[i].Reason, r.Keys[i].Message = "", "" // they may name the key
		}
	}
	return r
}

// KeyResume is the body of POST /v1/keys/resume. It has either a key or all.
type KeyResume struct {
	Key string `json:"key,omitempty"` // encoded as in Stead-Key
	All bool   `json:"all,omitempty"` // all suspended keys and suspects
	// Life is the one that the key must have. The request is refused with other_life if another key has the name.
	Life *Life `json:"life,omitempty"`
}

// Validate returns a problem that names the invalid field, or nil.
func (r KeyResume) Validate() *Problem {
	if r.All == (r.Key != "") {
		return NewProblem(CodeInvalid, "either key or all is required").InField("key")
	}
	if _, err := DecodeKey(r.Key); err != nil && !r.All {
		return NewProblem(CodeInvalid, "%q is %v", Truncate(r.Key), err).InField("key")
	}
	return r.Life.validateFor(r.Key)
}
