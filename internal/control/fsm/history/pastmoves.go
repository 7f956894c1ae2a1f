package history

import (
	"cmp"
	"math"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/ledger"
)

// Locate returns where a key was in an earlier ring, with the moves that began and ended its stay there.
func (p *Past) Locate(key []byte, then PastRing) (api.Location, error) {
	settings := p.state.info.Settings
	settings.HashKey, settings.SlotBits, settings.Replicas = then.HashKey, int(then.Table.Bits), then.Table.Replicas
	settings.Groups = then.Groups
	view, err := ring.NewView(settings, then.Table)
	if err != nil {
		return api.Location{}, err
	}
	location := view.Location(key)
	location.Past = &api.LocationAt{PrimaryOnly: !then.HasFollowers}
	if then.Settings != nil {
		location.Past.Keys = then.Settings.Keys
	}
	moves, number := p.ledger().Moves, then.Table.Version.Number
	if number < moves.First().Version.Number {
		return location, nil // only a mark or a version has this ring, so moves are missing
	}
	for move := range moves.MovesUpTo(key, number) {
		location.Past.Since = new(p.describe(move))
		break
	}
	if move, hasMoved := moves.MoveAfter(key, number); hasMoved {
		location.Past.Until = new(p.describe(move))
	}
	location.Past.Gaps = p.gapsDuring(location.Past)
	return location, nil
}

// gapsDuring returns the gaps between the moves of a location.
func (p *Past) gapsDuring(stay *api.LocationAt) []api.HistoryGap {
	var since, until time.Time
	if stay.Since != nil {
		since = stay.Since.Time
	}
	if stay.Until != nil {
		until = stay.Until.Time
	}
	return p.Gaps(since, until)
}

// Moves returns up to limit moves of a key before a version number, the newest first. If before is 0 it starts with the newest move.
// more reports whether there are older ones.
func (p *Past) Moves(key []byte, before uint64, limit int) (list []api.KeyMove, more bool) {
	list = []api.KeyMove{}
	for move := range p.ledger().Moves.MovesUpTo(key, cmp.Or(before, math.MaxUint64)-1) {
		if len(list) == limit {
			return list, true
		}
		list = append(list, p.describe(move))
	}
	return list, false
}

func (p *Past) describe(move ledger.Move) api.KeyMove {
	shown := api.KeyMove{Time: time.UnixMilli(move.Time).UTC(), Version: move.Version, From: move.From, To: move.To, Change: move.Change}
	change := p.kept(move.Change)
	if change == nil {
		return shown
	}
	shown.Kind, shown.Cause, shown.Actor, shown.Lossy = change.Kind, change.API().Cause, change.Actor, change.Lossy
	if last := p.kept(change.With); last != nil && change.IsExpiry() {
		shown.Lossy = last.Lossy // of changes that were planned together, only the last has the result
	}
	return shown
}

// Replicas returns the replicas that the slots had in an earlier ring, by node ID. They are only the primaries if no more is known.
func (p *Past) Replicas(then PastRing) ([][]api.NodeID, *api.Problem) {
	if then.HashKey != p.state.info.Settings.HashKey || int(then.Table.Bits) != p.state.info.Settings.SlotBits {
		return nil, api.NewProblem(api.CodeConflict, "version %s is of another cluster, whose slots had other keys", then.Table.Version)
	}
	rows := make([][]api.NodeID, then.Table.Bits.Slots())
	for slot := range rows {
		for _, index := range then.Table.ReplicasOf(ring.Slot(slot)) {
			if node, isListed := then.Table.Node(index); isListed {
				rows[slot] = append(rows[slot], node.ID)
			}
		}
	}
	return rows, nil
}
