package tenants

import "github.com/stead-io/stead/api"

// ConfirmOwners records the lives that primaries have found. A name that has another life than in a restored snapshot loses what the
// snapshot has given it.
type ConfirmOwners struct {
	Found []KeyLife `json:"found,omitempty"`
	// Asked is the log index before the first question.
	Asked uint64 `json:"asked"`
}

func (c ConfirmOwners) apply(t *Txn) *api.Problem {
	if len(c.Found) > OwnersMax {
		return api.NewProblem(api.CodeInvalid, "a command confirms at most %d owners", OwnersMax).InField("found")
	}
	all := &t.state.parts.Owners
	isCurrent := all.Changed <= c.Asked
	for _, found := range c.Found {
		if _, err := api.DecodeKey(found.Key); err != nil {
			return api.NewProblem(api.CodeBadKey, "%v", err).InField("found")
		}
		switch known := all.of(found.Key); {
		case !known.IsDoubted && isCurrent:
			all.note(found)
		case !known.IsDoubted: // its life may have ended since, so the leader asks again
		case known.Life == found.Life:
			all.trust(t, found.Key)
			all.note(found)
		case known.Life != "":
			endFormerOwner(t, known.KeyLife)
		default:
			all.trust(t, found.Key)
			beginPresentOwner(t, found)
			all.note(found)
		}
	}
	names := t.state.ownedNames()
	all.remove(t, func(name owner) bool { return !name.IsDoubted && !names[name.Key] })
	t.repeatsPast = true
	t.state.parts.Domains.Edited = t.before.parts.Domains.Edited
	return nil
}

// endFormerOwner repeats a deletion that the snapshot has missed. The name stays in doubt, because proxies may still route its hosts.
func endFormerOwner(t *Txn, former KeyLife) {
	_ = ChangeLife{Key: former.Key, Ended: former.Life}.apply(t) // the key is valid
	t.pins.Unpin(former.Key)
	t.state.parts.Owners.put(owner{Key: former.Key, IsDoubted: true})
	change := t.changes.Add("limit", "", api.ChangeDone)
	change.Words, change.Key, change.Detail = "end the life of a key", former.Key, "it was deleted after the snapshot"
}

// beginPresentOwner repeats a creation or a restore that the snapshot has missed.
func beginPresentOwner(t *Txn, present KeyLife) {
	begun := present.Life
	if t.state.EndedLife(present.Key, begun).Key == "" {
		begun = api.LifeCreated
	}
	_ = ChangeLife{Key: present.Key, Begun: begun}.apply(t) // the key is valid
}
