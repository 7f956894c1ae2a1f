package api

import (
	"maps"
	"slices"
	"strings"
)

// Kind is the kind of service that a node runs. The nodes of a cluster have the same one: they get each other's requests and state.
type Kind string

// Kinds of nodes. Later versions may add kinds.
const (
	KindKV                Kind = "kv"                  // the key-value store
	KindSQLite            Kind = "sqlite"              // a sidecar that replicates SQLite files
	KindMemory            Kind = "memory"              // a sidecar that replicates state in memory
	KindSQLiteMemory      Kind = "sqlite+memory"       // a sidecar that replicates both
	KindSQLiteFiles       Kind = "sqlite+files"        // a sidecar that replicates SQLite files, and a directory of each key
	KindSQLiteFilesMemory Kind = "sqlite+files+memory" // a sidecar that replicates all three
	KindPerKey            Kind = "per-key"             // a sidecar that runs a program for each key, and replicates its directory
	KindPerKeySandbox     Kind = "per-key+sandbox"     // one that runs each in a sandbox
	KindHooks             Kind = "hooks"               // a sidecar whose service exports and imports slots
	KindRooms             Kind = "rooms"               // a sidecar that moves a slot, without state, when it is idle
	KindPlain             Kind = "plain"               // a sidecar without state
	KindGo                Kind = "go"                  // any other program on package nodesvc
)

// MetaKind is the entry of Registration.Meta that has the node's [Kind]. Members of all versions store it there, so nodes can name
// their kind during an upgrade.
const MetaKind = "stead.kind"

// kindInfo describes a Kind.
type kindInfo struct {
	program string  // how a node of the kind is started
	states  []State // of the clusters in which it can run
	format  string  // of its records and stores
	serves  []Kind  // other kinds whose whole state it serves
}

var kinds = map[Kind]kindInfo{
	KindKV:           {"stead node", []State{StateManaged, StateNone}, "kv", nil},
	KindSQLite:       {"stead sidecar --sqlite", []State{StateManaged}, "keystate", nil},
	KindMemory:       {"stead sidecar --memory-state", []State{StateManaged}, "keystate", nil},
	KindSQLiteMemory: {"stead sidecar --sqlite --memory-state", []State{StateManaged}, "keystate", []Kind{KindSQLite, KindMemory}},
	KindSQLiteFiles:  {"stead sidecar --sqlite --files", []State{StateManaged}, "keystate", []Kind{KindSQLite}},
	KindSQLiteFilesMemory: {
		"stead sidecar --sqlite --files --memory-state", []State{StateManaged}, "keystate",
		[]Kind{KindSQLite, KindMemory, KindSQLiteMemory, KindSQLiteFiles},
	},
	KindPerKey:        {"stead sidecar --per-key", []State{StateManaged}, "directories", nil},
	KindPerKeySandbox: {"stead sidecar --per-key --sandbox", []State{StateManaged}, "directories", []Kind{KindPerKey}},
	KindHooks:         {"stead sidecar --hooks", []State{StateHooks}, "hooks", nil},
	KindRooms:         {"stead sidecar --move-when-idle", []State{StateHooks}, "", nil},
	KindPlain:         {"stead sidecar without state", []State{StateNone}, "", nil},
	KindGo:            {"a service on the Go SDK", []State{StateManaged, StateHooks, StateNone}, "go", nil},
}

// Validate returns a problem unless this version knows the kind.
func (k Kind) Validate() *Problem {
	if _, known := kinds[k]; known {
		return nil
	}
	var names []string
	for kind := range kinds {
		names = append(names, string(kind))
	}
	slices.Sort(names)
	return NewProblem(CodeInvalid, "%q is none of %s", Truncate(string(k)), strings.Join(names, ", ")).InField("kind")
}

// Describe returns the kind with the program that has it, such as "kv (stead node)".
func (k Kind) Describe() string {
	if info, known := kinds[k]; known {
		return string(k) + " (" + info.program + ")"
	}
	return string(k)
}

// RunsWith reports whether nodes of the kind can be part of a cluster with a state.
func (k Kind) RunsWith(state State) bool { return slices.Contains(kinds[k].states, state) }

// MixesWith reports whether nodes of the two kinds can run the same service. A service on the Go SDK can be one that ran behind a
// sidecar, unless the sidecar replicates its state.
func (k Kind) MixesWith(other Kind) bool {
	replaces := func(a, b Kind) bool { return a == KindGo && (b == KindPlain || b == KindHooks) }
	return k == other || replaces(k, other) || replaces(other, k)
}

// Reads reports whether nodes of the kind can read the records and stores of another kind.
func (k Kind) Reads(other Kind) bool {
	return k == other || kinds[k].format != "" && kinds[k].format == kinds[other].format
}

// Serves reports whether nodes of the kind serve all state that nodes of another kind have.
func (k Kind) Serves(other Kind) bool {
	return k == other || other == KindPlain || slices.Contains(kinds[k].serves, other)
}

// RunsPrograms reports whether nodes of the kind run a program for each key.
func (k Kind) RunsPrograms() bool { return k == KindPerKey || k == KindPerKeySandbox }

// Kind returns the kind that the node has named. It is empty for nodes of earlier versions, for programs that register by
// themselves, and if the entry is not a name.
func (r Registration) Kind() Kind {
	name := r.Meta[MetaKind]
	if name == "" || validateName("kind", strings.ReplaceAll(name, "+", "-")) != nil {
		return ""
	}
	return Kind(name)
}

// WithKind returns the registration with a kind. It does not change the map Meta.
func (r Registration) WithKind(kind Kind) Registration {
	meta := make(map[string]string, len(r.Meta)+1)
	maps.Copy(meta, r.Meta)
	meta[MetaKind] = string(kind)
	r.Meta = meta
	return r
}
