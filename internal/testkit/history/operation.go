package history

import (
	"fmt"
	"math"
	"time"
)

// Kind is what an operation does. Journals contain the numbers.
type Kind uint8

const (
	Get    Kind = 1
	Put    Kind = 2
	Swap   Kind = 3 // a put, if the key has the expected value
	Delete Kind = 4
)

// String returns the name of the kind.
func (k Kind) String() string {
	switch k {
	case Get:
		return "get"
	case Put:
		return "put"
	case Swap:
		return "swap"
	case Delete:
		return "delete"
	default:
		return fmt.Sprintf("kind %d", uint8(k))
	}
}

// Operation is a client's operation. Each write has a unique value; "" means no value.
type Operation struct {
	ID     int           `json:"id"`
	Client int           `json:"client"`
	Key    string        `json:"key"`
	Kind   Kind          `json:"kind"`
	Value  string        `json:"value,omitempty"`  // put, swap: the new value
	Expect string        `json:"expect,omitempty"` // swap: the expected value
	Call   time.Duration `json:"call"`             // since the start of the history
	// Within is how long after Call the operation can take effect if it gets no response. 0 means forever.
	Within time.Duration `json:"within,omitempty"`
	// Response is nil if there is none yet, or if the result is unknown.
	Response *Response `json:"answer,omitempty"`
}

// Response is the response to an operation.
type Response struct {
	Return time.Duration `json:"return"`          // since the start of the history
	Value  string        `json:"value,omitempty"` // get: the value read
	Tag    string        `json:"tag,omitempty"`   // version of the value that was read or written
	// Held means that a swap found the expected value, or a delete any value.
	Held bool `json:"held,omitempty"`
}

// Writes reports whether the operation can write Value.
func (o Operation) Writes() bool { return o.Kind == Put || o.Kind == Swap }

// acknowledged reports whether the operation has certainly written Value.
func (o Operation) acknowledged() bool {
	return o.Response != nil && (o.Kind == Put || o.Kind == Swap && o.Response.Held)
}

// end returns the time after which the operation cannot take effect.
func (o Operation) end() time.Duration {
	switch {
	case o.Response != nil:
		return o.Response.Return
	case o.Within > 0:
		return o.Call + o.Within
	default:
		return math.MaxInt64
	}
}

// before reports whether the operation ended before another one began.
func (o Operation) before(other Operation) bool { return o.end() < other.Call }

// String describes the operation in one line.
func (o Operation) String() string {
	text := o.Kind.String()
	if o.Kind == Swap {
		text += fmt.Sprintf(" %s for", show(o.Expect))
	}
	if o.Writes() {
		text += " " + show(o.Value)
	}
	switch {
	case o.Response == nil:
		return text + ": no response"
	case o.Kind == Get:
		return text + ": " + show(o.Response.Value)
	case o.Kind == Swap || o.Kind == Delete:
		return fmt.Sprintf("%s: %v", text, o.Response.Held)
	default:
		return text + ": done"
	}
}

func show(value string) string {
	if value == "" {
		return "nothing"
	}
	return value
}
