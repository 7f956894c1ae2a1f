package history

import (
	"slices"
	"sort"
	"strconv"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm/clusterinfo"
	"github.com/stead-io/stead/internal/control/ledger"
)

// PastRing is the ring at a point of the history, as far as it is still known. Its table has the version.
type PastRing struct {
	Table *ring.Table
	ledger.Hashing
	HasEpochs    bool // otherwise they are 0
	HasFollowers bool // otherwise the table has one replica
	// Settings lack the hash key. They are nil if they are no longer known.
	Settings *api.Settings
}

// Ring returns the ring at a point, or the present one if the point is empty. now is the member's time.
func (p *Past) Ring(point api.RingPoint, now time.Time) (PastRing, *api.Problem) {
	text := string(point)
	switch {
	case text == "":
		return p.ringAt(p.state.info.Version())
	case strings.HasPrefix(text, "c"):
		change, problem := p.changeAt(text)
		if problem != nil {
			return PastRing{}, problem
		}
		return p.ringAfter(change)
	case strings.Contains(text, ":"):
		at, err := time.Parse(time.RFC3339, text)
		if err != nil {
			return PastRing{}, notAPoint(text)
		}
		return p.ringAtTime(at, now)
	}
	if number, err := strconv.ParseUint(text, 10, 53); err == nil {
		return p.ringAt(api.Version{Number: number})
	}
	version, err := api.ParseVersion(text)
	if err != nil || version.Generation == 0 {
		return PastRing{}, notAPoint(text)
	}
	return p.ringAt(version)
}

func notAPoint(text string) *api.Problem {
	return api.NewProblem(api.CodeInvalid, "%q is not a version such as 7 or 1-7, a change such as c3, or a time such as 2027-01-02T15:04:05Z",
		api.Truncate(text))
}

// changeAt returns the change that a text such as "c3" or "3" names.
func (p *Past) changeAt(text string) (*Change, *api.Problem) {
	id, err := strconv.ParseUint(strings.TrimPrefix(text, "c"), 10, 53)
	if err != nil {
		return nil, api.NewProblem(api.CodeInvalid, "%q is not a change such as c3", api.Truncate(text))
	}
	return p.Change(api.ChangeID(id))
}

func (p *Past) ringAfter(change *Change) (PastRing, *api.Problem) {
	if change.Last == (api.Version{}) {
		return PastRing{}, api.NewProblem(api.CodeVersionGone, "the version of change %d is no longer known", change.ID).
			WithNext("ask for its time instead: %s", formatMillis(change.Time))
	}
	return p.ringAt(change.Last)
}

// ringAt returns the ring of a version from the source that knows most. Numbers rise across generations, so generation 0 stands for any.
func (p *Past) ringAt(version api.Version) (PastRing, *api.Problem) {
	s := p.state
	switch isOfGeneration := version.Generation == 0 || version.Generation == s.info.Generation; {
	case version.Generation > s.info.Generation:
		return PastRing{}, api.NewProblem(api.CodeVersionUnknown, "the ring is in generation %d", s.info.Generation)
	case isOfGeneration && version.Number >= s.OldestVersion().Number:
		at, problem := s.At(version.Number, p.table)
		return PastRing{Table: at.Table, Hashing: ledger.HashingOf(s.info.Settings), HasEpochs: true, HasFollowers: true, Settings: p.settingsAt(version.Number)}, problem
	}
	return p.ringOfLedger(version)
}

func (p *Past) ringOfLedger(version api.Version) (PastRing, *api.Problem) {
	found, isKept := p.ledger().Marks.AtNumber(version.Number)
	hasFollowers := isKept && found.Version.Number == version.Number
	if !hasFollowers {
		found, isKept = p.ledger().Moves.AtNumber(version.Number)
	}
	isOfOtherGeneration := version.Generation != 0 && version.Generation != found.Version.Generation
	isOfLostGeneration := isOfOtherGeneration && version.Generation < p.First().Version.Generation
	switch {
	case !isKept || isOfLostGeneration:
		return PastRing{}, p.gone("version " + describeVersion(version))
	case !hasFollowers && p.ledger().Moves.UpTo(version.Number) != version.Number:
		return PastRing{}, api.NewProblem(api.CodeVersionGone, "the history has no version %s: it lies between a restored state and its restore",
			describeVersion(version)).WithNext("ask for version %d, which is the last one before", p.ledger().Moves.UpTo(version.Number))
	case isOfOtherGeneration:
		return PastRing{}, api.NewProblem(api.CodeVersionUnknown, "there is no version %s; number %d is of generation %d",
			version, version.Number, found.Version.Generation)
	}
	found.Table.Cluster = p.state.info.Cluster
	found.Table.Version = api.Version{Generation: found.Version.Generation, Number: version.Number}
	return PastRing{Table: found.Table, Hashing: found.Hashing, HasFollowers: hasFollowers, Settings: p.settingsAt(version.Number)}, nil
}

func describeVersion(version api.Version) string {
	if version.Generation == 0 {
		return strconv.FormatUint(version.Number, 10)
	}
	return version.String()
}

// gone is the problem with something that is older than the history.
func (p *Past) gone(what string) *api.Problem {
	first := p.First()
	problem := api.NewProblem(api.CodeVersionGone, "%s is before the history, which begins with version %s at %s",
		what, first.Version, formatMillis(first.Time))
	problem.Oldest = first.Version.String()
	if p.state.info.Level < clusterinfo.HistoryLevel {
		return problem.WithNext("from level %d on, the history keeps much more: stead cluster set level=%d", clusterinfo.HistoryLevel, clusterinfo.HistoryLevel)
	}
	return problem.WithNext("ask for that time, or a later one")
}

// First returns the oldest version whose primaries are known.
func (p *Past) First() ledger.Point { return p.ledger().Moves.First() }

// Reach returns the times whose primaries are known.
func (p *Past) Reach() api.HistoryReach { return p.ledger().Moves.Reach() }

func (p *Past) ringAtTime(at, now time.Time) (PastRing, *api.Problem) {
	if problem := p.checkKnown(at, now); problem != nil {
		return PastRing{}, problem
	}
	last, _ := p.ledger().Moves.AtTime(at.UnixMilli())
	records := p.state.versions.records.Items // they also have the versions that changed only followers
	if later := sort.Search(len(records), func(i int) bool { return records[i].Time > at.UnixMilli() }); later > 0 {
		last.Version.Number = max(last.Version.Number, records[later-1].Number)
	}
	return p.ringAt(api.Version{Number: last.Version.Number})
}

// checkKnown refuses a time whose primaries are not known.
func (p *Past) checkKnown(at, now time.Time) *api.Problem {
	reach := p.Reach()
	if at.Before(reach.Begins) {
		return p.gone(formatTime(at))
	}
	for _, gap := range reach.Gaps {
		if gap.Has(at) {
			return inGap(gap)
		}
	}
	return p.checkNotFuture(at, now)
}

func inGap(gap api.HistoryGap) *api.Problem {
	return api.NewProblem(api.CodeVersionGone, "the history has a gap from %s to %s: the cluster was restored from an earlier state",
		formatTime(gap.From), formatTime(gap.To)).WithNext("ask for a time outside of it")
}

// Gaps returns the gaps that reach into a period. A zero time stands for no limit.
func (p *Past) Gaps(since, until time.Time) []api.HistoryGap {
	moves := p.state.ledger.Moves
	if moves.IsEmpty() {
		return nil
	}
	return slices.DeleteFunc(moves.Reach().Gaps, func(gap api.HistoryGap) bool {
		isLater := !until.IsZero() && !gap.From.Before(until)
		return isLater || !gap.To.After(since)
	})
}

func (p *Past) checkNotFuture(at, now time.Time) *api.Problem {
	if present := p.present(now); at.After(present) {
		return api.NewProblem(api.CodeVersionUnknown, "%s is in the future; the history reaches from %s to now, which is %s",
			formatTime(at), formatTime(p.Reach().Begins), formatMillis(present.UnixMilli())).WithNext("check the time's zone, and your clock")
	}
	return nil
}

// present returns the member's time, unless an earlier leader's clock was ahead of it.
func (p *Past) present(now time.Time) time.Time {
	if now.Before(p.state.info.Time()) {
		return p.state.info.Time()
	}
	return now
}

// Primaries returns the nodes of the ring and the primary of each slot.
func (r PastRing) Primaries() api.RingPrimaries {
	shown := api.RingPrimaries{Version: r.Table.Version, Nodes: []api.PrimaryNode{}}
	if r.Settings != nil {
		shown.Settings = r.Settings.Values()
	}
	for _, node := range r.Table.Nodes {
		if node.ID != "" {
			shown.Nodes = append(shown.Nodes, api.PrimaryNode{ID: node.ID, Address: node.Address, Status: node.Status.String()})
		}
	}
	sort.Slice(shown.Nodes, func(a, b int) bool { return shown.Nodes[a].ID < shown.Nodes[b].ID })
	positions := map[api.NodeID]int{"": -1}
	for position, node := range shown.Nodes {
		positions[node.ID] = position
	}
	for slot := range r.Table.Bits.Slots() {
		primary, isServed := r.Table.Node(r.Table.Primary(ring.Slot(slot)))
		shown.Primaries = append(shown.Primaries, positions[primary.ID])
		if isServed {
			shown.Nodes[positions[primary.ID]].Slots++
		}
	}
	return shown
}
