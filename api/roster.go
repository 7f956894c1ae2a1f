package api

import (
	"fmt"
	"strconv"
	"strings"
)

// Values of Proxy.Status and RosterEntry.Status.
const (
	ProxyUp       = "up"
	ProxyDown     = "down"
	ProxyDraining = "draining"
)

// RosterMax is the maximum size of an encoded [Roster] in bytes. The longest possible one fits.
const RosterMax = 12 << 20

// Roster lists the proxies with their addresses and status. The leader creates it, and the other members get it with GET
// /v1/roster, so that each can answer DNS queries and list targets, even without a leader. A new version follows when a proxy is added or
// removed, or changes its address or status.
type Roster struct {
	Mark    RosterVersion `json:"mark"`
	Proxies []RosterEntry `json:"proxies"` // by id
	// Upgrade is there while the cluster waits for its next level.
	Upgrade RosterUpgrade `json:"upgrade,omitzero"`
}

// RosterEntry is a proxy in a roster.
type RosterEntry struct {
	ID      ProxyID `json:"id"`
	Address string  `json:"address"`         // host:port for clients
	Admin   string  `json:"admin,omitempty"` // host:port of the admin port
	Status  string  `json:"status"`          // ProxyUp, ProxyDown or ProxyDraining
	// CutOff is as in [Proxy].
	CutOff string `json:"cut_off,omitempty"`
}

// RosterVersion is the version of a [Roster].
type RosterVersion struct {
	Term   uint64 `json:"term"`   // the Raft term of the leader that created the roster
	Number uint64 `json:"number"` // increases with each roster of that leader
}

// String returns "<term>-<number>".
func (v RosterVersion) String() string { return fmt.Sprintf("%d-%d", v.Term, v.Number) }

// Before reports whether v is older than other.
func (v RosterVersion) Before(other RosterVersion) bool {
	return v.Term < other.Term || v.Term == other.Term && v.Number < other.Number
}

// ParseRosterVersion parses the form that String returns. For an empty text it returns 0-0, which is older than any
// roster.
func ParseRosterVersion(text string) (version RosterVersion, err error) {
	if text == "" {
		return version, nil
	}
	term, number, _ := strings.Cut(text, "-")
	if version.Term, err = strconv.ParseUint(term, 10, 64); err == nil {
		version.Number, err = strconv.ParseUint(number, 10, 64)
	}
	if err != nil {
		return RosterVersion{}, fmt.Errorf("%q is not <term>-<number>", Truncate(text))
	}
	return version, nil
}
