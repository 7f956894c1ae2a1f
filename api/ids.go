package api

import (
	"encoding/hex"
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// ClusterID identifies a cluster: 16 random bytes as 32 hex digits.
type ClusterID string

// NodeID identifies a node. The operator chooses it, and it stays the same when the node restarts or moves to another
// address.
type NodeID string

// StoreID identifies the store that holds a node's state: a data directory or, for a store in memory, a process. It
// consists of 32 hex digits, generated when the store is created. Nodes without a store have none.
type StoreID string

// MemberID identifies a control-plane member in Raft: its name, a dash, and a random part that is generated with its
// data directory. So a member that has lost its directory is a different member.
type MemberID string

// ProxyID identifies a proxy.
type ProxyID string

// ChangeID is the number of a change of the ring. The first change of a cluster is 1.
type ChangeID uint64

// SessionID identifies a registration. The node sends it in its beats.
type SessionID string

// Slot is the number of a slot. A ring has 2^k slots, and the k highest bits of a key's hash select one.
type Slot uint16

// Epoch is the version of one slot's configuration. It increases whenever the slot's primary or in-sync set changes.
type Epoch uint64

// generationShift is the position of the generation in an epoch.
const generationShift = 32

// EpochFloor returns the highest epoch that belongs to an earlier generation, 0 for the first generation. All epochs of
// this generation are higher.
func EpochFloor(generation uint64) Epoch {
	return Epoch((generation - min(1, generation)) << generationShift)
}

// GenerationMax is the highest generation: epochs stay below 2^53.
const GenerationMax = 1 << (53 - generationShift)

// Generation returns the generation that the epoch belongs to. For epoch 0, which no slot has, it is 1.
func (e Epoch) Generation() uint64 { return uint64(max(e, 1)-1)>>generationShift + 1 }

var namePattern = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$`)

const nameRule = "1 to 64 of A-Z a-z 0-9 . _ -, beginning with a letter or digit"

// Validate returns an error unless the id has 1 to 64 letters, digits, dots, dashes and underscores, and begins with a
// letter or digit.
func (id NodeID) Validate() error { return validateName("node id", string(id)) }

// Validate returns an error unless the id has the form of a [NodeID].
func (id ProxyID) Validate() error { return validateName("proxy id", string(id)) }

// ValidateMemberName returns an error unless the name of a control-plane member has the form of a [NodeID].
func ValidateMemberName(name string) error { return validateName("member name", name) }

// ValidateServiceName returns an error unless a name has the form of a [NodeID]. See also [ValidateAddedName].
func ValidateServiceName(name string) error { return validateName("service", name) }

func validateName(what, name string) error {
	if !namePattern.MatchString(name) {
		return fmt.Errorf("%s %q is not %s", what, Truncate(name), nameRule)
	}
	return nil
}

// Truncate shortens a text to 80 bytes, so that errors and log lines can quote what a client sent.
func Truncate(text string) string {
	const lengthMax = 80
	if len(text) <= lengthMax {
		return text
	}
	return text[:lengthMax] + "…"
}

// Validate returns an error unless the id consists of 32 lower-case hex digits.
func (id StoreID) Validate() error { return validateHex("store id", string(id)) }

// Validate returns an error unless the id consists of 32 lower-case hex digits.
func (id ClusterID) Validate() error { return validateHex("cluster id", string(id)) }

func validateHex(what, text string) error {
	raw, err := hex.DecodeString(text)
	if err != nil || len(raw) != 16 || strings.ToLower(text) != text {
		return fmt.Errorf("%s %q is not 32 lower-case hex digits", what, Truncate(text))
	}
	return nil
}

// Version is a version of the ring. Versions are ordered by generation, then by number.
type Version struct {
	Generation uint64 `json:"generation"` // increases when the control plane is restored or recovered
	Number     uint64 `json:"number"`     // increases with each change of the ring
}

// Compare returns -1 if v is older than other, +1 if it is newer, and 0 if they are equal.
func (v Version) Compare(other Version) int {
	switch {
	case v == other:
		return 0
	case v.Generation < other.Generation, v.Generation == other.Generation && v.Number < other.Number:
		return -1
	default:
		return 1
	}
}

// String returns "<generation>-<number>".
func (v Version) String() string { return fmt.Sprintf("%d-%d", v.Generation, v.Number) }

// ETag returns the version as a strong entity tag, with its quotes.
func (v Version) ETag() string { return `"` + v.String() + `"` }

// ParseVersion parses the form that String returns.
func ParseVersion(text string) (Version, error) {
	generation, number, found := strings.Cut(text, "-")
	if !found {
		return Version{}, fmt.Errorf("version %q is not <generation>-<number>", Truncate(text))
	}
	g, errG := strconv.ParseUint(generation, 10, 53)
	n, errN := strconv.ParseUint(number, 10, 53)
	if errG != nil || errN != nil {
		return Version{}, fmt.Errorf("version %q is not <generation>-<number>", Truncate(text))
	}
	return Version{Generation: g, Number: n}, nil
}
