package history

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/ledger"
)

// changeClass says which limit of the history a change counts against. Snapshots have the shelves in this order.
type changeClass int

const (
	classData      changeClass = iota // does not change the ring
	classAutomatic                    // Stead or a node has changed the ring
	classPeople                       // an operator or a program has changed the ring
	classCount
)

// changeKinds has all kinds of changes, each with its class if a person is the actor.
var changeKinds = map[string]changeClass{
	api.ChangeKindData: classData, api.ChangeKindDomain: classData, api.ChangeKindToken: classData,
	api.ChangeKindService: classData, api.ChangeKindRoutes: classData,
	"limit": classData, "suspend": classData, "resume": classData, "release": classData, "job": classData, "archive": classData,

	api.ChangeKindHandover: classAutomatic, api.ChangeKindRestart: classAutomatic, api.ChangeKindFailover: classAutomatic,
	api.ChangeOlderDisk: classAutomatic, "expire": classAutomatic, "leave": classAutomatic, "return": classAutomatic,
	"out": classAutomatic, "report": classAutomatic, "recovered": classAutomatic, "replicas": classAutomatic,
	api.ChangeKindCutOff: classAutomatic, api.ChangeKindReconnect: classAutomatic,

	"bootstrap": classPeople, "settings": classPeople, "register": classPeople, "replace": classPeople, "remove": classPeople,
	"drain": classPeople, "undrain": classPeople, "evict": classPeople, "force": classPeople, "maintenance": classPeople,
	"weight": classPeople, "zone": classPeople, "rebalance": classPeople, "plan": classPeople, "rollback": classPeople,
	KindBalance: classPeople, "restore": classPeople, "recover": classPeople, "rebuild": classPeople,
	api.ChangeKindSync: classPeople, string(api.SourceUnlist): classPeople, string(api.SourceRelist): classPeople,
}

func classOf(kind, actor string) changeClass {
	class := changeKinds[kind]
	if class == classPeople && isAutomatic(actor) {
		return classAutomatic
	}
	return class
}

func isAutomatic(actor string) bool { return actor == "system" || strings.HasPrefix(actor, "node ") }

// CheckFilter refuses a filter that no change can match.
func CheckFilter(filter api.ChangeFilter) *api.Problem {
	for _, kind := range filter.Kinds {
		if _, exists := changeKinds[kind]; !exists {
			kinds := strings.Join(slices.Sorted(maps.Keys(changeKinds)), ", ")
			return api.NewProblem(api.CodeInvalid, "%q is no kind of change; these are: %s", api.Truncate(kind), kinds).InField("kind")
		}
	}
	if filter.Node != "" {
		if err := filter.Node.Validate(); err != nil {
			return api.NewProblem(api.CodeInvalid, "%v", err).InField("node")
		}
	}
	return nil
}

// changeFilter selects changes.
type changeFilter struct {
	api.ChangeFilter
	movers map[api.ChangeID]bool // the changes by which Node has got or lost slots
}

// mayMatch reports whether the filter is about changes of a class.
func (f *changeFilter) mayMatch(class changeClass) bool {
	isInClass := func(kind string) bool {
		return classOf(kind, "") == class || classOf(kind, "system") == class
	}
	switch {
	case f.NoData && class == classData, f.People && class == classAutomatic:
		return false
	default:
		return len(f.Kinds) == 0 || slices.ContainsFunc(f.Kinds, isInClass)
	}
}

func (f *changeFilter) matches(change *ledger.Change) bool {
	return f.matchesTime(change) && f.matchesSubject(change) && f.matchesPerson(change) && f.mayMatchClassOf(change)
}

func (f *changeFilter) mayMatchClassOf(change *ledger.Change) bool {
	if !f.NoData && !f.People {
		return true
	}
	class := classOf(change.Kind, change.Actor)
	isData, isByStead := class == classData, class == classAutomatic || isAutomatic(change.Actor)
	return !(f.NoData && isData) && !(f.People && isByStead)
}

func (f *changeFilter) matchesTime(change *ledger.Change) bool {
	beginsTooLate := !f.Until.IsZero() && change.Time > f.Until.UnixMilli()
	endsTooEarly := !f.Since.IsZero() && cmp.Or(change.Finished, change.Time) < f.Since.UnixMilli() && !isUnfinished(change.Status)
	return !beginsTooLate && !endsTooEarly
}

// matchesSubject compares kind and node. The words of a plan or a sync list its edits, such as "drain n3, weight n2=3".
func (f *changeFilter) matchesSubject(change *ledger.Change) bool {
	hasKind := func(kind string) bool { return len(f.Kinds) == 0 || slices.Contains(f.Kinds, kind) }
	hasNode := func(node string) bool { return f.Node == "" || string(f.Node) == node || f.movers[change.ID] }
	if hasKind(change.Kind) && hasNode(string(change.Node)) {
		return true
	}
	if change.Kind != "plan" && change.Kind != api.ChangeKindSync {
		return false
	}
	for edit := range strings.SplitSeq(change.Words, ", ") {
		kind, node := parseEdit(edit)
		isOfKind := hasKind(kind) || hasKind(change.Kind)
		if isOfKind && hasNode(node) {
			return true
		}
	}
	return false
}

// parseEdit returns the kind and the node of one edit in the words of a plan.
func parseEdit(edit string) (kind, node string) {
	verb, subject, _ := strings.Cut(edit, " ")
	switch {
	case verb == "add":
		return "register", subject
	case verb == "pin", verb == "move":
		_, node, _ = strings.Cut(subject, " to ")
		return verb, node
	case strings.HasPrefix(verb, "replicas="):
		return "settings", ""
	default:
		node, _, _ = strings.Cut(subject, "=")
		return verb, node
	}
}

// matchesPerson compares the actor of a change, and the one who has cancelled it.
func (f *changeFilter) matchesPerson(change *ledger.Change) bool {
	if f.matchesActor(change.Actor) {
		return true
	}
	_, note, isCancelled := strings.Cut(change.Detail, CancelledBy)
	actor, _, _ := strings.Cut(note, ";")
	return isCancelled && f.matchesActor(actor)
}

// matchesActor compares the whole actor, each of its words, and the user in a word such as ann@laptop.
func (f *changeFilter) matchesActor(actor string) bool {
	if f.Actor == "" || f.Actor == actor {
		return true
	}
	if !strings.Contains(actor, f.Actor) {
		return false
	}
	for word := range strings.FieldsFuncSeq(actor, func(c rune) bool { return c == ' ' || c == '(' || c == ')' }) {
		if user, _, _ := strings.Cut(word, "@"); word == f.Actor || user == f.Actor {
			return true
		}
	}
	authenticated, declared, _ := strings.Cut(strings.TrimSuffix(actor, ")"), " (")
	return authenticated == f.Actor || declared == f.Actor
}

// KindBalance is the kind of a change that places slots by their load.
const KindBalance = "balance"
