package api

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"math/bits"
	"strconv"
)

// GroupsMax is the highest number of groups: each needs a slot.
// Limit (cluster): the groups of a service, which must also have at least as many slots.
const GroupsMax = 1 << SlotBitsMax

// Groups is the number of groups into which a service hashes the keys of its requests. With 0 it has none.
//
// From the proxy on, a group is an ordinary key, and the service has no other keys. With 64 groups, their names are group-00-of-64 to
// group-63-of-64, and their slots are 0 to 63. A name has the number of groups, so that a service with another number refuses the group's files.
//
// A key's group is the first 8 bytes of the key's SHA-256, as a big-endian number, modulo the number of groups. The cluster's hash key has no
// part in that, so the files of a group fit every service with as many groups. A group's name belongs to that group.
type Groups int

const (
	groupPrefix = "group-"
	groupInfix  = "-of-"
	// GroupNameLengthMax is the length of the longest name of a group.
	GroupNameLengthMax = len(groupPrefix + "65535" + groupInfix + "65536")
)

// Of returns the key under which the service keeps the state of a request's key: the name of its group, or without groups the key itself.
func (g Groups) Of(key []byte) []byte {
	if g == 0 {
		return key
	}
	return g.AppendName(nil, g.Index(key))
}

// Index returns the number of a key's group, which is also the group's slot. g must not be 0.
func (g Groups) Index(key []byte) int {
	if index, of := parseGroup(key); of == g {
		return index
	}
	sum := sha256.Sum256(key)
	return int(binary.BigEndian.Uint64(sum[:]) % uint64(g))
}

// Name returns the name of the group with a number from 0 to g-1.
func (g Groups) Name(index int) string { return string(g.AppendName(nil, index)) }

// AppendName appends what Name returns.
func (g Groups) AppendName(dst []byte, index int) []byte {
	dst = append(dst, groupPrefix...)
	for power := 10; power <= int(g); power *= 10 {
		if index < power {
			dst = append(dst, '0')
		}
	}
	dst = append(strconv.AppendInt(dst, int64(index), 10), groupInfix...)
	return strconv.AppendInt(dst, int64(g), 10)
}

// Has reports whether a key is the name of one of the groups.
func (g Groups) Has(key []byte) bool {
	_, of := parseGroup(key)
	return g != 0 && of == g
}

// Check refuses a key that cannot have state of its own, because the service has groups and the key is not the name of one.
func (g Groups) Check(key []byte) *Problem {
	switch _, of := parseGroup(key); {
	case g == 0 || of == g:
		return nil
	case of != 0:
		return NewProblem(CodeBadKey, "%s is one of %d groups, and this service has %d", key, of, g).
			WithNext("to change the number of groups, give all their databases to stead import --split")
	default:
		return NewProblem(CodeBadKey, "%q is not a group, but one of the keys that share %s", Truncate(string(key)), g.Of(key)).
			WithNext("if you mean that group with all its keys, name %s", g.Of(key))
	}
}

// SlotBits returns the k of the smallest ring that has a slot for each group.
func (g Groups) SlotBits() int { return min(max(SlotBitsMin, bits.Len(uint(g-1))), SlotBitsMax) }

// parseGroup returns the two numbers in the name of a group. of is 0 for any other key.
func parseGroup(key []byte) (index int, of Groups) {
	numbers, hasPrefix := bytes.CutPrefix(key, []byte(groupPrefix))
	if !hasPrefix || len(key) > GroupNameLengthMax {
		return 0, 0
	}
	first, second, _ := bytes.Cut(numbers, []byte(groupInfix))
	index, _ = strconv.Atoi(string(first))
	count, _ := strconv.Atoi(string(second))
	var name [2 * GroupNameLengthMax]byte
	if index < 0 || index >= count || count > GroupsMax || !bytes.Equal(key, Groups(count).AppendName(name[:0], index)) {
		return 0, 0
	}
	return index, Groups(count)
}

func (s Settings) validateGroups() *Problem {
	switch {
	case s.Groups == 0:
		return nil
	case s.Groups < 0 || s.Groups > GroupsMax:
		return NewProblem(CodeInvalid, "%d is not between 1 and %d", s.Groups, GroupsMax).InField("groups")
	case s.State != StateManaged:
		return NewProblem(CodeInvalid, "groups are for nodes with --per-key or --sqlite, which need state managed, not %s", s.State).InField("groups")
	case s.NoKey == NoKeyNew:
		return NewProblem(CodeInvalid, "with groups, the server sees the group and not the new key, so no-key cannot be new").InField("no_key")
	case s.SlotBits < s.Groups.SlotBits():
		return NewProblem(CodeInvalid, "%d groups need at least %d slots, not %d", s.Groups, 1<<s.Groups.SlotBits(), 1<<s.SlotBits).InField("groups")
	default:
		return nil
	}
}

// CheckKind refuses a kind of node that cannot serve groups, if there are any.
func (g Groups) CheckKind(kind Kind) *Problem {
	if g == 0 || kind.RunsPrograms() || kind.Serves(KindSQLite) {
		return nil
	}
	return NewProblem(CodeServiceMismatch, "a service with --groups needs sidecars with --per-key or --sqlite, not nodes of kind %q", kind.Describe()).
		InField("kind")
}
