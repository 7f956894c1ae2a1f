package api

// KeyCopy is the body of POST /v1/keys/copy.
type KeyCopy struct {
	From    string `json:"from"`              // encoded as in Stead-Key
	To      string `json:"to"`                // likewise
	Replace bool   `json:"replace,omitempty"` // the target may have state, which is lost
	Force   bool   `json:"force,omitempty"`   // the source's files may name the directory of another key than the target
}

// Keys returns the decoded keys, or a problem that names the invalid field.
func (c KeyCopy) Keys() (from, to []byte, problem *Problem) {
	if from, problem = decodeKeyField("from", c.From); problem != nil {
		return nil, nil, problem
	}
	if to, problem = decodeKeyField("to", c.To); problem != nil {
		return nil, nil, problem
	}
	if c.From == c.To {
		return nil, nil, NewProblem(CodeInvalid, "a key cannot be copied to itself").InField("to")
	}
	return from, to, nil
}

// KeyCopied is the response to POST /v1/keys/copy.
type KeyCopied struct {
	From   string   `json:"from"`
	To     string   `json:"to"`
	Bytes  int64    `json:"bytes"`            // of the copy
	Change ChangeID `json:"change,omitempty"` // in the history
}

// KeyDelete is the body of POST /v1/keys/delete.
type KeyDelete struct {
	Key string `json:"key"` // encoded as in Stead-Key
	// Life is the one that the key must have. The request is refused with other_life if another key has the name.
	Life *Life `json:"life,omitempty"`
}

// Decode returns the key, or a problem that names the invalid field.
func (d KeyDelete) Decode() ([]byte, *Problem) {
	if problem := d.Life.Validate(); problem != nil {
		return nil, problem
	}
	return decodeKeyField("key", d.Key)
}

// KeyDeleted is the response to POST /v1/keys/delete.
type KeyDeleted struct {
	Key    string   `json:"key"`
	Result string   `json:"result"`           // "deleted"
	Alarms int      `json:"alarms"`           // how many were deleted
	Change ChangeID `json:"change,omitempty"` // in the history
}

// KeyProgress says how far the copy or deletion of a key is.
type KeyProgress struct {
	Step  string `json:"step"`            // for people, such as "reading" or "writing"
	Bytes int64  `json:"bytes,omitempty"` // that the step has done
	Total int64  `json:"total,omitempty"` // about how many it has to do; 0: that is not known
}

// Kinds of events in the response to a copy or deletion, if the request accepts TypeEvents. Progress comes at least every second. The
// last event has the result or a Problem; without one, the outcome is not known.
const (
	KeyEventProgress = "progress"
	KeyEventResult   = "result"
	KeyEventProblem  = "problem"
)

func decodeKeyField(field, text string) ([]byte, *Problem) {
	key, err := DecodeKey(text)
	if err != nil {
		return nil, NewProblem(CodeInvalid, "%q is %v", Truncate(text), err).InField(field)
	}
	return key, nil
}
