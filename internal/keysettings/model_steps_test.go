package keysettings_test

import (
	"cmp"
	"math/bits"
	"slices"
	"strconv"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/keysettings"
)

// The rules.
const (
	olderCode    = "older code runs on newer data, and no operator has named it"
	uncounted    = "a write is lost that the plan has not counted"
	notAsPlanned = "the key gets another release than the plan has said"
	unplanned    = "a job has changed a key that had changed since its plan"
	unnamed      = "the plan has not named a key that stays"
	hiddenValue  = "an older value of a variable comes back, and the plan has not named it"
	otherData    = "a key gets the data of another life, and no one was told"
	otherSecret  = "a key has the secret of another one, or has lost its own"
	changedSetup = "a rollback or an undo has changed what an operator has set"
	prunedNeeded = "prune has removed a release that a key would start"
	noWayOut     = "a key cannot lose its pin, or get its data back"
)

// A step is what happens next. do reports whether it can happen.
type step struct {
	name    string // %d stands for the number
	numbers []int
	do      func(w *world, number int) bool
	ofKey   bool // it may also happen between a plan and its job
}

var (
	once     = []int{0}
	releases = []int{1, 2, 3, 4}
	later    = releases[1:]
)

var steps = []step{
	{"deploy for %d %% of the keys", []int{100, 50, 5}, func(w *world, share int) bool { return w.command("deploy", share) }, false},
	{"promote", once, (*world).promote, false},
	{"failed start for %d other keys", []int{1, api.ReleaseFailuresMax}, func(w *world, count int) bool { return w.command("fail", count) }, false},
	{"prune", once, (*world).prune, false},
	{"write", once, (*world).write, true},
	{"failed start", once, (*world).failStart, true},
	{"sleep", once, func(w *world, _ int) bool { was := w.running; w.running = 0; return was > 0 }, false},
	{"rollback of %d", later, func(w *world, n int) bool { return w.rollBack(keysettings.Order{Release: n}) }, false},
	{"rollback of %d with data", later, func(w *world, n int) bool { return w.rollBack(keysettings.Order{Release: n, WithData: true}) }, false},
	{"undo of %d", later, (*world).undo, false},
	{"rollback of %d for the key", later, func(w *world, n int) bool { return w.rollBack(keysettings.Order{Release: n, IsForKey: true}) }, true},
	{"rollback of %d for the key, with data", later, func(w *world, n int) bool {
		return w.rollBack(keysettings.Order{Release: n, IsForKey: true, WithData: true})
	}, false},
	{"undo of %d for the key", later, func(w *world, n int) bool {
		return w.rollBack(keysettings.Order{Release: n, IsForKey: true, Undo: true, WithData: w.key.Left[n].Request != ""})
	}, false},
	{"pin to %d", append([]int{0}, releases...), (*world).pin, true},
	{"replace a variable", once, (*world).setVariable, true},
	{"copy aside", once, (*world).copyAside, false},
	{"copy back", once, (*world).copyBack, true},
	{"restore to before the last %d changes", []int{1, 2, 3}, (*world).restore, true},
	{"delete", once, (*world).delete, true},
	{"create", once, (*world).create, true},
	{"the archive loses its history", once, func(w *world, _ int) bool { was := w.lost; w.lost = w.archive.number; return was == 0 }, false},
}

// newWorld has a key that has run release 1, and sleeps.
func newWorld(m mutant) world {
	w := world{cluster: newCluster(), mutant: m}
	w.create(0)
	w.write(0)
	w.running = 0
	return w
}

// command has the control plane change its list. The node stops a program that is outdated.
func (w *world) command(do string, number int) bool {
	next := w.cluster.after(do, number)
	if next == nil || next == w.cluster {
		return false
	}
	w.cluster = next
	if choices := w.choices(); len(choices) > 0 && choices[0].Number != w.running {
		w.running = 0
	}
	return true
}

func (w *world) promote(int) bool {
	return !w.cluster.program.Release(w.cluster.program.Newest).IsForAll() && w.command("promote", w.cluster.program.Newest)
}

// prune removes what stead programs prune does.
func (w *world) prune(int) (hasRemoved bool) {
	before := *w
	program := w.cluster.program
	current := program.Last(api.Release.IsForAll).Number
	for _, r := range program.Releases {
		isNeeded := slices.Contains(w.needs(), r.Number) || w.key.Next(before.cluster.list, keyHash) == r.Number
		if r.Number < current && r.Number != program.Before(current).Number && !isNeeded {
			hasRemoved = w.command("remove", r.Number) || hasRemoved
		}
	}
	w.require(len(w.choices()) == len(before.choices()) || len(w.choices()) > 0 && w.key.Release() == 0, prunedNeeded)
	return hasRemoved
}

// checkChoices looks at all that the key may start, also after failed starts.
func (w *world) checkChoices() {
	for _, release := range w.choices() {
		isNamed := w.key.Pin == 0 && release.Number >= w.cluster.oldestNamed(w.key.files.last, w.key.files.ran)
		isAllowed := w.key.allowed > 0 && release.Number >= w.cluster.oldestNamed(w.key.allowed, w.key.files.ran)
		w.require(release.Number >= w.key.files.last || isNamed || isAllowed, olderCode)
	}
}

// start starts one of the key's choices. A release that the key has not run last commits its first writes with a step.
func (w *world) start(release api.Release) {
	key := w.key
	if release.Number != key.Release() {
		request := "release:" + strconv.Itoa(w.now())
		key.Settings, key.files.last = key.After(keysettings.Step{Release: release.Number, Request: request, Time: timeOf(w.now())}), release.Number
		key.Secret, key.files.ran = cmp.Or(key.Secret, "secret "+strconv.Itoa(w.now())), key.files.ran|1<<release.Number
		w.change(request, key)
	}
	w.running = release.Number
}

func (w *world) write(int) bool {
	choices := w.choices()
	if len(choices) == 0 {
		return false
	} else if w.running == 0 {
		w.start(choices[0])
	}
	key, running := w.key, w.running
	key.files.writes |= 1 << w.now()
	w.change("", key)
	w.running = running
	return true
}

// failStart has the first choice fail, where the key has a second one.
func (w *world) failStart(int) bool {
	choices, key := w.choices(), w.key
	if w.running > 0 || len(choices) < 2 {
		return false
	}
	key.AddFailure(api.FailedStart{Release: choices[0].Number, Attempt: choices[0].Attempt}, false)
	w.change("", key)
	return true
}

func (w *world) set(change api.KeySettingsChange) bool {
	key := w.key
	if key.owner == 0 || w.apply(&key.Settings, change) != nil {
		return false
	}
	if change.Force {
		key.allowed = cmp.Or(*change.Release, key.files.last)
	} else if change.Release != nil {
		key.allowed = 0
	}
	w.change("", key)
	return true
}

// pin adds --force if it has to. That is always a way out.
func (w *world) pin(release int) bool {
	if w.key.owner == 0 || release == w.key.Pin && len(w.key.Left) == 0 || release > 0 && !w.cluster.program.Release(release).CanRun() {
		return false
	}
	if wasPinned := w.key.Pin > 0; !w.set(api.KeySettingsChange{Release: &release}) {
		w.require(w.set(api.KeySettingsChange{Release: &release, Force: true}), noWayOut)
	} else if wasPinned { // rollbacks have said that the key stays
		w.require(!slices.ContainsFunc(w.choices(), func(r api.Release) bool { return r.Number < w.key.files.last }), olderCode)
	}
	return true
}

func (w *world) setVariable(int) bool {
	return len(w.key.Env) == 0 && w.set(api.KeySettingsChange{Env: []string{"OWN=new"}})
}

func (w *world) copyAside(int) bool {
	if w.key.owner == 0 || w.aside != nil {
		return false
	}
	aside := w.key
	aside.Settings = w.copied(w.key.Settings, keysettings.Settings{Life: "aside"})
	w.require(aside.Secret == "" && aside.Life == "aside", otherSecret)
	aside.Secret, w.aside = "of the copy", &aside
	return true
}

func (w *world) copyBack(int) bool {
	if w.aside == nil {
		return false
	}
	key := w.key
	if key.owner == 0 {
		key = w.newTenant()
	}
	secret, life := key.Secret, key.Life
	key.Settings, key.files, key.allowed = w.copied(w.aside.Settings, key.Settings), w.aside.files, w.aside.allowed
	key.files.owner = key.owner
	w.require(key.Secret == secret && key.Life == life, otherSecret)
	w.change("copy", key)
	return true
}

// restore is stead archive restore, which brings back the settings too. It tells the operator if the ids of the lives differ.
func (w *world) restore(changes int) bool {
	r := w.archive
	for range changes - 1 {
		r = cmp.Or(r.previous, r)
	}
	if r.number <= max(w.lost, 2) || r.before.owner == 0 || r.number != w.now()-changes {
		return false
	}
	w.require(w.key.owner == 0 || w.key.owner == r.before.owner || w.key.LifeID() != r.before.LifeID(), otherData)
	w.change("restore", r.before)
	return true
}

func (w *world) delete(int) bool {
	if w.key.owner == 0 {
		return false
	}
	w.change("", tenant{})
	return true
}

func (w *world) newTenant() tenant {
	s := keysettings.Settings{Owner: "key", Program: programName}
	if w.now() > 1 { // the first life is that of a key from an earlier version
		s.Life = api.NewLife(timeOf(w.now()))
	}
	return tenant{Settings: s, owner: w.now(), files: files{owner: w.now()}}
}

func (w *world) create(int) bool {
	if w.key.owner > 0 {
		return false
	}
	w.change("", w.newTenant())
	return true
}

func (w *world) undo(release int) bool {
	return w.rollBack(keysettings.Order{Release: release, Undo: true, WithData: len(w.cluster.program.Release(release).Jobs) > 0})
}

// A plan is what the operator has seen, and agreed to.
type plan struct {
	order    keysettings.Order
	decision keysettings.Decision
	changes  int // of the key, so far
}

func (w *world) rollBack(order keysettings.Order) bool {
	p, isPossible := w.plan(order)
	return isPossible && w.carryOut(p)
}

// commandOf returns what the control plane does for an order that is for all keys.
func commandOf(order keysettings.Order) string {
	switch {
	case order.WithData && order.Undo:
		return "undo"
	case order.WithData:
		return "withdraw"
	case order.Undo:
		return "reinstate"
	}
	return "revert"
}

func (w *world) plan(order keysettings.Order) (p plan, isPossible bool) {
	if _, hasLeft := w.key.Left[order.Release]; order.Release > w.cluster.program.Newest || order.IsForKey && order.Undo && !hasLeft {
		return p, false
	}
	release := w.cluster.program.Release(order.Release)
	if !release.CanRun() || !order.IsForKey && (w.cluster.after(commandOf(order), order.Release) == nil || !order.Undo && len(release.Jobs) > 1) {
		return p, false
	}
	for _, id := range release.Jobs {
		order.Undone = append(order.Undone, id.RequestID())
	}
	if order.Request = api.JobID(len(w.cluster.state.Tenants().Jobs()) + 1).RequestID(); order.IsForKey {
		order.Request = "own:" + strconv.Itoa(w.now())
	}
	p = plan{order, w.decide(order, true), w.archive.number}
	p.order.Planned = timeOf(w.archive.number)
	return p, !order.IsForKey || p.decision.To > 0
}

// carryOut decides again, as a job does.
func (w *world) carryOut(p plan) bool {
	order, before := p.order, *w
	if !order.IsForKey && order.WithData && !order.Undo {
		w.command("withdraw", order.Release)
	} else if !order.IsForKey && order.WithData {
		w.command("failed undo", order.Release) // as it is while the job runs
	}
	d := w.decide(order, false)
	if d.To > 0 && (order.WithData || order.IsForKey) {
		w.require(p.changes == w.archive.number && p.decision.To > 0, unplanned)
		w.install(d, order)
	}
	hasFailed := d.Stays != "" && !slices.Contains([]api.StayReason{api.StaysPinned, api.StaysNew, api.StaysOtherLife}, d.Stays)
	if !order.IsForKey && (!order.WithData || order.Undo && !hasFailed) && !w.command(commandOf(order), order.Release) {
		return false
	}
	if p.changes == before.archive.number {
		w.checkRollback(p, &before)
	}
	return true
}

func (w *world) install(d keysettings.Decision, order keysettings.Order) {
	key := w.key
	if key.Settings = d.Kept; d.Before != "" {
		then := w.find(d.Before).before
		var err error
		key.Settings, err = w.with(d, then.Settings)
		key.files, key.allowed = then.files, min(cmp.Or(then.allowed, key.allowed), cmp.Or(key.allowed, then.allowed))
		w.require(err == nil, notAsPlanned)
	}
	if order.IsForKey && !order.Undo {
		key.allowed = min(cmp.Or(key.allowed, d.To), cmp.Or(d.Else, d.To), key.Left[order.Release].To)
	}
	w.change(order.Request, key)
}

// checkRollback compares the key with the plan, and with what it was before.
func (w *world) checkRollback(p plan, before *world) {
	d, was, is := p.decision, before.key, w.key
	lost := was.files.writes &^ is.files.writes
	if moment := w.find(d.Before); d.Before != "" && before.hasRestoreAfter(moment) { // that counts as one write, whatever it has brought back
		lost &= ^uint32(0) << moment.number
	}
	w.require(bits.OnesCount32(lost) <= d.Writes, uncounted)
	w.require(is.files.owner == was.files.owner, otherData)
	w.require(is.Pin == was.Pin && (is.Secret == was.Secret || was.Secret == "") && is.Life == was.Life && slices.Equal(is.Env, was.Env), changedSetup)
	is.Failed = nil
	var to int
	for _, release := range slices.Backward(is.Choices(w.cluster.list, keyHash)) {
		to = release.Number
		w.require(d.To == 0 || p.order.Undo || to >= min(d.From, cmp.Or(d.Else, d.To)), notAsPlanned)
	}
	w.require(d.To == 0 || to == d.To || p.order.Undo && p.order.WithData && to > 0, notAsPlanned)
	w.require(d.To == 0 || to >= d.From || slices.Contains(d.Variables, "TOKEN") || !before.cluster.program.Release(d.From).CanRun() || p.order.Undo, hiddenValue)
	w.require(was.Pin == 0 || p.order.IsForKey || is.files == was.files, changedSetup)
	switch {
	case !p.order.Undo:
		w.require(to != p.order.Release || d.Stays != "", unnamed)
		if p.order.WithData && d.To > 0 && w.broken == "" {
			w.checkWayBack(p.order, was)
		}
	case p.order.WithData && !p.order.IsForKey && !d.Concerns():
		w.require(!before.awaitsUndo(p.order), unnamed)
	}
}

// hasRestoreAfter reports whether an operator or a job has restored the key after a change.
func (w *world) hasRestoreAfter(change *record) bool {
	for r := w.archive; r.number > change.number; r = r.previous {
		if r.request != "" && !strings.HasPrefix(r.request, "release:") {
			return true
		}
	}
	return false
}

// checkWayBack undoes a rollback at once.
func (w *world) checkWayBack(order keysettings.Order, was tenant) {
	undone := *w
	isPossible := undone.rollBack(keysettings.Order{Release: order.Release, WithData: true, Undo: true, IsForKey: order.IsForKey})
	w.require(isPossible && undone.key.files == was.files, noWayOut)
}

// awaitsUndo reports whether only writes have followed the key's restore by one of some rollbacks.
func (w *world) awaitsUndo(order keysettings.Order) bool {
	for r := w.archive; r != nil && r.before.owner == w.key.owner && r.request != "copy" && r.request != "restore"; r = r.previous {
		if slices.Contains(order.Undone, r.request) {
			return true
		} else if r.before.files.writes != w.key.files.writes&^(^uint32(0)<<r.number) || r.before.files.last != w.key.files.last {
			return false
		}
	}
	return false
}
