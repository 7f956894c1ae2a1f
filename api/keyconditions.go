package api

// KeyConditionsMax is how many keys a [KeyConditionQuery] can name.
const KeyConditionsMax = 100

// KeyConditionQuery is the body of POST /v1/keys/conditions.
type KeyConditionQuery struct {
	Keys []string `json:"keys"` // 1 to 100, each as EncodeKey returns it
}

// Decode returns the keys, or a problem that names the invalid field.
func (q KeyConditionQuery) Decode() ([][]byte, *Problem) {
	if len(q.Keys) == 0 || len(q.Keys) > KeyConditionsMax {
		return nil, NewProblem(CodeInvalid, "there are %d, not 1 to %d", len(q.Keys), KeyConditionsMax).InField("keys")
	}
	keys := make([][]byte, len(q.Keys))
	for i, text := range q.Keys {
		key, problem := decodeKeyField("keys", text)
		if problem != nil {
			return nil, problem
		}
		keys[i] = key
	}
	return keys, nil
}

// KeyConditions is the response to POST /v1/keys/conditions.
type KeyConditions struct {
	Keys []KeyCondition `json:"keys"` // in the order of the query
}

// ProgramState says what the program of a key does.
type ProgramState string

// The states of a key's program.
const (
	ProgramAwake        ProgramState = "awake"
	ProgramAsleep       ProgramState = "asleep"       // the next request starts it
	ProgramFailing      ProgramState = "failing"      // its last start has failed
	ProgramUnresponsive ProgramState = "unresponsive" // it runs, but sends nothing while its requests time out
	ProgramAbsent       ProgramState = "absent"       // the key does not exist
	ProgramUnknown      ProgramState = "unknown"      // the key's node could not be asked
)

// KeyCondition says whether a key serves, what it runs, and where visitors find it.
type KeyCondition struct {
	Key string `json:"key"` // as EncodeKey returns it
	// Restriction is there if the key is a suspect or suspended.
	Restriction *Restriction `json:"restriction,omitempty"`
	// State is there if each key gets a program.
	State ProgramState `json:"state,omitempty"`
	// Reason says why the state is failing, unresponsive or unknown. It can quote the program's output.
	Reason  string `json:"reason,omitempty"`
	Program string `json:"program,omitempty"` // empty: the sidecars' own command
	Release int    `json:"release,omitempty"` // that the key has run last
	Next    int    `json:"next,omitempty"`    // the release that its next start tries, if that is another one
	Pinned  int    `json:"pinned,omitempty"`  // its fixed release
	// Site is the URL of the key's first page: by a listed host, or else by a key rule. It is absent if no link leads to the key.
	Site string `json:"site,omitempty"`
	// Hosts counts the listed hosts that belong to the key.
	Hosts int `json:"hosts,omitempty"`
	// Large is there if the key is too large for a disk or for its limit, or nearly so.
	Large *LargeKey `json:"large,omitempty"`
	// Remedy says what an operator can type for a key that is Large.
	Remedy string `json:"remedy,omitempty"`
}

// KeyRestart is the body of POST /v1/keys/restart.
type KeyRestart struct {
	Key string `json:"key"` // as EncodeKey returns it
}

// Decode returns the key, or a problem that names the invalid field.
func (r KeyRestart) Decode() ([]byte, *Problem) { return decodeKeyField("key", r.Key) }

// KeyVariables is the body of POST /v1/keys/variables.
type KeyVariables struct {
	Key string `json:"key"` // as EncodeKey returns it
	VariableChange
}

// Decode returns the key, or a problem that names the invalid field. The problem has no value of a variable.
func (v KeyVariables) Decode() ([]byte, *Problem) {
	if len(v.Env) == 0 && len(v.Unset) == 0 {
		return nil, NewProblem(CodeInvalid, "the request sets no variable, and removes none").InField("env")
	}
	if problem := v.Validate(); problem != nil {
		return nil, problem
	}
	return decodeKeyField("key", v.Key)
}

// ProgramChanged is the response to POST /v1/keys/restart and POST /v1/keys/variables. The key's program has stopped.
type ProgramChanged struct {
	Key    string   `json:"key"`
	Change ChangeID `json:"change,omitempty"` // in the history
	// Warnings name the variables that override one of Stead's own.
	Warnings []string `json:"warnings,omitempty"`
}

// ReleaseCounts is the response to GET /v1/keys/releases.
type ReleaseCounts struct {
	Releases []ReleaseCount `json:"releases"` // by program and number
	// Missing are the slots that could not be asked. The numbers lack their keys.
	Missing []MissingSlots `json:"missing,omitempty"`
}

// ReleaseCount has the numbers of keys and requests of one release.
type ReleaseCount struct {
	Program  string          `json:"program"`
	Release  int             `json:"release"`            // 0 stands for the program's keys that have run no release yet
	Keys     int             `json:"keys"`               // have run it last
	Pinned   int             `json:"pinned"`             // of these, have a fixed release
	Due      int             `json:"due"`                // try it at their next start
	Failed   int             `json:"failed"`             // could not start it
	Failures []KeyStartError `json:"failures,omitempty"` // the latest three of these
	Requests int64           `json:"requests"`           // since the nodes have started
	Errors   int64           `json:"errors"`             // of these: with a status of 500 or more, or without a response
}

// KeyStartError is a key for which a release has not started.
type KeyStartError struct {
	Key string `json:"key"` // as EncodeKey returns it
	FailedStart
}
