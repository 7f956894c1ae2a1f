package httpapi

import (
	"cmp"
	"context"
	"net/http"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/keychange"
	"github.com/stead-io/stead/internal/lifecheck"
	"github.com/stead-io/stead/internal/slotclient"
)

const (
	// glanceTimeout limits the question of a first attempt, which goes on without a response.
	glanceTimeout = time.Second
	// lifeTimeout is how long a change of hosts, limits or a suspension waits for the key's node.
	lifeTimeout = 5 * time.Second
)

// keyOwners keeps the requests about a key from the next owner of its name. A request is meant for the life that it names, or else for
// the one that had the name at its first attempt. It works on the leader.
type keyOwners struct {
	commands *commandWriter
	nodes    *keyNodes
}

// keyAim says for which key a request is meant.
type keyAim struct {
	owners keyOwners
	key    []byte       // nil: the request has a check of its own
	named  api.Life     // by the request; may be empty
	found  api.Life     // by this attempt, if it is the first one; may be empty
	first  *fsm.Attempt // nil: this is the first one
	erases bool         // the request reaches all lives that the name has had
	// isRepeated says that an earlier attempt may have made the change.
	isRepeated bool
}

// aim returns the aim of a request. named may be nil.
func (o keyOwners) aim(r *http.Request, key []byte, named *api.Life) *keyAim {
	aim := &keyAim{owners: o, key: key, named: *cmp.Or(named, new(api.Life))}
	aim.recall(r)
	return aim
}

func (a *keyAim) state() *fsm.State { return a.owners.commands.replica.State() }

// recall finds the earlier attempts, and returns the change of the last one that was not refused.
func (a *keyAim) recall(r *http.Request) (last api.ChangeID) {
	attempts := a.state().Attempts(originOf(r))
	for _, attempt := range attempts {
		if !attempt.IsRefused {
			last = attempt.Change
		}
	}
	if len(attempts) > 0 {
		a.first = &attempts[0]
	}
	return last
}

// origin returns that of the request, with what its repetitions need to know.
func (a *keyAim) origin(r *http.Request) fsm.Origin {
	origin := originOf(r)
	if origin.Key != "" {
		origin.Life = cmp.Or(a.found, lifecheck.Unasked)
	}
	return origin
}

// propose replicates a command that changes the hosts, limits or suspension of an encoded key, which may be empty. Only a request that
// names a life, or that was refused before, needs the key's node.
func (o keyOwners) propose(w http.ResponseWriter, r *http.Request, encoded string, named *api.Life, command fsm.Command) (fsm.Result, error) {
	key, malformed := api.DecodeKey(encoded) // the state machine refuses it
	aim := o.aim(r, key, named)
	before, origin := aim.state(), aim.origin(r)
	stored, problem := before.StoredResult(origin)
	isDecided := stored != nil || problem != nil || malformed != nil || encoded == ""
	needsCheck := named != nil || aim.first != nil
	if isDecided || !needsCheck {
		return o.commands.proposeFrom(w, r, origin, command)
	}
	if err := aim.requireSoon(r); err != nil {
		return fsm.Result{}, err
	}
	return o.commands.proposer.ProposeExclusive(r.Context(), origin, func(now *fsm.State) (fsm.Command, error) {
		if now.History().MayHaveChangedOwner(api.EncodeKey(key), before.History().NewestChange()) {
			return nil, api.NewProblem(api.CodeConflict, "the key was created, deleted or restored during the request").WithNext("repeat the request")
		}
		return command, nil
	})
}

// requireSoon is require for a request that the node need not take part in. Nodes without lives may not even know the question.
func (a *keyAim) requireSoon(r *http.Request) error {
	if a.named == "" && !a.state().Tenants().HasLives() {
		if problem := a.firstAttempt().Refuse(api.LifeUnnamed); problem != nil {
			return problem
		}
		return nil
	}
	ctx, nodes, err := a.owners.nodes.forRequest(r)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, lifeTimeout)
	defer cancel()
	_, err = a.require(ctx, nodes)
	return err
}

// begin replicates a command that begins a change which the key's node has to make. A repetition gets the change of the last attempt,
// with Replayed, if stands says so. Otherwise it gets a new one.
func (a *keyAim) begin(w http.ResponseWriter, r *http.Request, command fsm.Command, stands func(api.ChangeID) bool) (fsm.Result, error) {
	isFirstUnnamed := a.first == nil && a.named == ""
	if isFirstUnnamed && a.key != nil && a.state().Tenants().HasLives() {
		a.found = a.glance(r)
	}
	commands, origin := a.owners.commands, a.origin(r)
	begun, err := commands.proposeFrom(w, r, origin, command)
	if err != nil || !begun.Replayed {
		return begun, err
	}
	begun.Change = cmp.Or(a.recall(r), begun.Change)
	a.isRepeated = a.first != nil
	if stands(begun.Change) {
		return begun, nil
	}
	w.Header().Del(api.HeaderReplayed)
	return commands.proposeFrom(w, r, origin.Again(begun.Change), command)
}

// glance asks the key's node once. It returns "" after an error, which must not keep a key from its deletion.
func (a *keyAim) glance(r *http.Request) api.Life {
	ctx, nodes, err := a.owners.nodes.forRequest(r)
	if err != nil {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, glanceTimeout)
	defer cancel()
	life, err := keychange.LifeOf(ctx, nodes, a.key)
	if err != nil {
		return ""
	}
	return cmp.Or(life, lifecheck.NoKey)
}

// confirm returns the life on which the key's node has to insist, or "". It refuses a repetition that would reach another owner.
func (a *keyAim) confirm(ctx context.Context, nodes *slotclient.Client) (api.Life, error) {
	switch {
	case a.named != "" && !a.erases:
		return a.named, nil
	case a.named != "" || a.first != nil:
		present, err := a.require(ctx, nodes)
		return cmp.Or(a.named, present), err
	case a.found > api.LifeUnnamed:
		return a.found, nil
	}
	return "", nil
}

// require asks the key's node, and returns the present life if the request is meant for it. The request names a life, or is a repetition.
func (a *keyAim) require(ctx context.Context, nodes *slotclient.Client) (api.Life, error) {
	present, err := keychange.AwaitLife(ctx, nodes, a.key)
	cannotTell := api.CodeOf(err) == api.CodeUnsupported && !a.state().Tenants().HasLives()
	if cannotTell && a.named == "" {
		return "", nil
	} else if err != nil {
		return "", err
	}
	if problem := a.refuse(present); problem != nil {
		return "", problem
	}
	return cmp.Or(present, lifecheck.NoKey), nil
}

func (a *keyAim) refuse(present api.Life) *api.Problem {
	mayHaveEnded := present == "" && a.mayHaveDeleted()
	switch {
	case a.named != "" && !mayHaveEnded:
		return lifecheck.Require(a.named, present)
	case a.erases:
		return a.firstAttempt().RefuseErasure(present)
	default:
		return a.firstAttempt().Refuse(present)
	}
}

// mayHaveDeleted reports whether an earlier attempt may be the reason why no key has the name.
func (a *keyAim) mayHaveDeleted() bool {
	return a.isRepeated && a.firstAttempt().Life != lifecheck.NoKey
}

// firstAttempt completes what the state remembers of the first attempt from the history.
func (a *keyAim) firstAttempt() lifecheck.FirstAttempt {
	state := a.state()
	first := lifecheck.FirstAttempt{Life: a.first.Life, Time: a.first.Time, IsOvertaken: state.History().MayHaveChangedOwner(api.EncodeKey(a.key), a.first.Change)}
	if a.first.IsRefused {
		return first
	}
	change, gone := state.History().Change(a.first.Change)
	if gone != nil {
		first.IsOvertaken = true
	} else if change.Detail == failedResult+string(api.CodeKeyUnknown) {
		first.Life = lifecheck.NoKey
	}
	return first
}
