package fsm

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"time"

	"github.com/stead-io/stead/api"
)

// Command is what a log entry holds. Each type applies itself, and is listed in a commandTable.
type Command interface {
	// apply changes the state. If it returns a problem, the command is refused and its changes are discarded.
	apply(t *txn) *api.Problem
}

// commandTable lists types of commands by number. The number is the first byte of a log entry and is stored in every
// Raft log: never renumber a type, never reuse a number. testdata/log holds an entry of each type, and so shows which numbers are taken.
type commandTable map[byte]commandSpec

// coreCommands are those that belong to no part.
var coreCommands = commandTable{
	1:  spec[Bootstrap](),
	2:  spec[Member](),
	3:  spec[Register](),
	4:  spec[Status](),
	5:  spec[Drain](),
	6:  spec[Patch](),
	7:  spec[Remove](),
	8:  spec[Rebalance](),
	9:  spec[Settings](),
	10: spec[Want](),
	11: spec[Hold](),
	12: spec[Level](),
	13: spec[ApplyPlan](),
	14: spec[Maintenance](),
	15: spec[Report](),
	16: spec[ForgetMember](),
	17: spec[WebhookProgress](),
	18: spec[RequestMember](),
	19: spec[Restore](),
	20: handoverSpec[ProposeSlots](),
	21: handoverSpec[Cancel](),
	22: handoverSpec[Evict](),
	23: handoverSpec[Force](),
	24: spec[MarkOut](),
	25: spec[RecordData](),
	26: spec[Rebuild](),
	27: spec[RecreateLost](),
	28: spec[SetKind](),
	29: spec[Marks](),
	30: spec[ReportSuspects](),
	31: spec[ResumeKeys](),
	33: spec[RecordKeyChange](),
	57: spec[MarkSteady](),
	76: spec[MarkCutOff](),
	77: spec[RecordProxyCuts](),
}

// commands has all types of commands, by number.
var commands = allCommands()

func allCommands() (list []commandSpec) {
	tables := []commandTable{coreCommands}
	for p := range new(parts).all() {
		tables = append(tables, p.commands())
	}
	for _, table := range tables {
		for number, added := range table {
			for int(number) >= len(list) {
				list = append(list, commandSpec{})
			}
			if taken := list[number].goType; taken != nil {
				panic(fmt.Sprintf("commands %v and %v both have the number %d", taken, added.goType, number))
			}
			list[number] = added
		}
	}
	return list
}

// commandSpec describes a type of command.
type commandSpec struct {
	goType    reflect.Type
	decode    func(body []byte) (Command, error)
	handsOver bool // refused unless State.HandsOver
}

func spec[C Command]() commandSpec {
	return commandSpec{goType: reflect.TypeFor[C](), decode: func(body []byte) (Command, error) {
		var command C
		err := json.Unmarshal(body, &command)
		return command, err
	}}
}

func handoverSpec[C Command]() commandSpec {
	found := spec[C]()
	found.handsOver = true
	return found
}

// specOf finds the type of a command. The number is 0 if it is not listed.
func specOf(command Command) (number byte, found commandSpec) {
	goType := reflect.TypeOf(command)
	for i, listed := range commands {
		if listed.goType == goType {
			return byte(i), listed
		}
	}
	return 0, commandSpec{}
}

// ErrUnknownCommand means that a newer program wrote the log. Skipping the entry would lead to another state than the
// other members have.
var ErrUnknownCommand = errors.New("the log holds a command that this version does not know; run a newer version")

// Header is the part that all commands have.
type Header struct {
	// Time is the proposer's clock, in milliseconds since 1970. State.Clock follows it but never runs backwards.
	Time int64 `json:"time"`
	Origin
}

// Origin says who requested a command, and on which conditions.
type Origin struct {
	// Actor requested the command: an operator, a node, or "system".
	Actor string `json:"actor"`
	// Key is an idempotency key, or empty. Commands with the same key and the same Request (a digest) are executed
	// once; each repetition returns the result of the first.
	Key     string `json:"key,omitempty"`
	Request string `json:"request,omitempty"`
	// Life is set for a request about a key that has an idempotency key: it is what this attempt has found, as package lifecheck names it.
	// The state then also remembers a refusal.
	Life api.Life `json:"life,omitempty"`
	// BaseChange is the newest change that the requester knew. The command is refused if there is a newer one. 0: no condition.
	BaseChange api.ChangeID `json:"base,omitempty"`
}

// By returns the origin of a command without conditions.
func By(actor string) Origin { return Origin{Actor: actor} }

// At returns the header of a command.
func At(now time.Time, origin Origin) Header { return Header{Time: now.UnixMilli(), Origin: origin} }

// envelope is the JSON that follows the type number in a log entry.
type envelope struct {
	Header  Header          `json:"header"`
	Command json.RawMessage `json:"command"`
}

// Encode returns a log entry: one byte with the number of the command's type, then JSON.
func Encode(header Header, command Command) ([]byte, error) {
	number, _ := specOf(command)
	if number == 0 {
		return nil, fmt.Errorf("cannot encode %T: the type has no number", command)
	}
	body, err := json.Marshal(command)
	if err != nil {
		return nil, fmt.Errorf("cannot encode %T: %w", command, err)
	}
	text, err := json.Marshal(envelope{Header: header, Command: body})
	if err != nil {
		return nil, fmt.Errorf("cannot encode %T: %w", command, err)
	}
	return append([]byte{number}, text...), nil
}

// Decode reads a log entry. It ignores unknown fields: fields that change the meaning of a command need a new FSM
// level, so a member that does not know them never receives them.
func Decode(entry []byte) (Header, Command, error) {
	if len(entry) == 0 {
		return Header{}, nil, errors.New("cannot decode a log entry: it is empty")
	}
	var frame envelope
	if err := json.Unmarshal(entry[1:], &frame); err != nil {
		return Header{}, nil, fmt.Errorf("cannot decode command %d: %w", entry[0], err)
	}
	command, err := decodeCommand(entry[0], frame.Command)
	if err != nil {
		return Header{}, nil, fmt.Errorf("cannot decode command %d: %w", entry[0], err)
	}
	return frame.Header, command, nil
}

func decodeCommand(number byte, body []byte) (Command, error) {
	if int(number) >= len(commands) || commands[number].decode == nil {
		return nil, ErrUnknownCommand
	}
	return commands[number].decode(body)
}
