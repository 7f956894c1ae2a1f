package fsm

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/archives"
	"github.com/stead-io/stead/internal/control/fsm/history"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/internal/control/fsm/tenants"
)

// Command is what a log entry holds: a value of one of the types in commands.
type Command any

// ownCommand is a command of this package. The others belong to a part of the state.
type ownCommand interface {
	// apply changes the state. If it returns a problem, the command is refused and its changes are discarded.
	apply(t *txn) *api.Problem
}

// commands lists the types of commands by number. The number is the first byte of a log entry and is stored in every
// Raft log: never renumber a type, never reuse a number. testdata/log holds an entry of each type.
var commands = []commandSpec{
	1:  spec[Bootstrap](),
	2:  spec[Member](),
	3:  spec[ringstate.Register](),
	4:  spec[ringstate.Status](),
	5:  spec[ringstate.Drain](),
	6:  spec[ringstate.Patch](),
	7:  spec[ringstate.Remove](),
	8:  spec[ringstate.Rebalance](),
	9:  spec[ringstate.Settings](),
	10: spec[ringstate.Want](),
	11: spec[ringstate.Hold](),
	12: spec[Level](),
	13: spec[ringstate.ApplyPlan](),
	14: spec[ringstate.Maintenance](),
	15: spec[ringstate.Report](),
	16: spec[ForgetMember](),
	17: spec[WebhookProgress](),
	18: spec[RequestMember](),
	19: spec[Restore](),
	20: spec[ringstate.ProposeSlots](),
	21: spec[ringstate.Cancel](),
	22: spec[ringstate.Evict](),
	23: spec[ringstate.Force](),
	24: spec[ringstate.MarkOut](),
	25: spec[history.RecordData](),
	26: spec[Rebuild](),
	27: spec[ringstate.RecreateLost](),
	28: spec[ringstate.SetKind](),
	29: spec[ringstate.Marks](),
	30: spec[tenants.ReportSuspects](),
	31: spec[tenants.ResumeKeys](),
	32: spec[tenants.AllowKeyRecords](),
	33: spec[history.RecordKeyChange](),
	34: spec[tenants.ChangeLimits](),
	35: spec[tenants.SuspendKey](),
	36: spec[tenants.BeginErasure](),
	37: spec[tenants.StartErasure](),
	38: spec[tenants.ReportErasures](),
	39: spec[tenants.CreateJob](),
	40: spec[tenants.ChangeJob](),
	41: spec[tenants.JobProgress](),
	42: spec[archives.EnableArchive](),
	43: spec[archives.DisableArchive](),
	44: spec[archives.ForgetArchive](),
	45: spec[archives.BeginArchiveTerm](),
	46: spec[archives.CommitArchive](),
	47: spec[archives.RecordDrill](),
	48: spec[archives.RecordBackup](),
	49: spec[archives.SetRebuild](),
	50: spec[tenants.AddDomain](),
	51: spec[tenants.RemoveDomains](),
	52: spec[tenants.RecordOrder](),
	53: spec[tenants.StageRelease](),
	54: spec[tenants.ChangeRelease](),
	55: spec[tenants.ReportRelease](),
	56: spec[tenants.ChangeLife](),
	57: spec[ringstate.MarkSteady](),
	60: spec[tenants.BeginKeyCreation](),
	61: spec[tenants.EndKeyCreation](),
	62: spec[tenants.ConfirmOwners](),
	65: spec[tenants.CreateToken](),
	66: spec[tenants.RevokeToken](),
	76: spec[ringstate.MarkCutOff](),
	77: spec[ringstate.RecordProxyCuts](),
	78: spec[ringstate.Reading](),
	79: spec[ringstate.RenewCaches](),
	80: spec[AddService](),
	81: spec[RemoveService](),
	82: spec[FreeRoutes](),
	83: spec[SetRoutes](),
}

// commandSpec describes a type of command.
type commandSpec struct {
	goType reflect.Type
	decode func(body []byte) (Command, error)
}

func spec[C Command]() commandSpec {
	return commandSpec{goType: reflect.TypeFor[C](), decode: func(body []byte) (Command, error) {
		var command C
		err := json.Unmarshal(body, &command)
		return command, err
	}}
}

// numberOf returns the number of a command's type, 0 if it is not listed.
func numberOf(command Command) byte {
	goType := reflect.TypeOf(command)
	for number, listed := range commands {
		if listed.goType == goType {
			return byte(number)
		}
	}
	return 0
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
	number := numberOf(command)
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
