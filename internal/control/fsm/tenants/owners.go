package tenants

import (
	"fmt"
	"slices"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/clusterinfo"
)

// OwnersMax is how many keys one ConfirmOwners has at most.
const OwnersMax = 100

// Owners is the part that says to which life the hosts, limits, pin and suspension of a name belong. A snapshot is older than the keys'
// data. So after its restore, a name is not served until its node has said which life it has now.
type Owners struct {
	Names []owner `json:"names,omitempty"` // sorted
	// Changed is the log index at which a life has last ended or begun.
	Changed uint64 `json:"changed,omitempty"`
}

// KeyLife is the life that a name has.
type KeyLife struct {
	Key  string   `json:"key"`            // encoded
	Life api.Life `json:"life,omitempty"` // empty: no key has the name
}

type owner struct {
	KeyLife
	IsDoubted bool `json:"doubted,omitempty"` // it is from a snapshot
}

func (o *Owners) check() error {
	for i, name := range o.Names {
		if _, err := api.DecodeKey(name.Key); err != nil {
			return fmt.Errorf("the key of owner %d is %w", i, err)
		}
		if i > 0 && o.Names[i-1].Key >= name.Key {
			return fmt.Errorf("owner %d is out of order", i)
		}
	}
	return nil
}

// restore doubts the owners of the snapshot, unless the cluster keeps its own hosts and limits.
func (o *Owners) restore(t *Txn, from View, _ bool) {
	if t.before.knowsKeysAsWellAs(from) || !from.HasLives() {
		return
	}
	*o = Owners{Names: slices.Clone(from.parts.Owners.Names), Changed: t.info.Index}
	for _, limited := range from.parts.Limits.Keys {
		if _, isKnown := o.find(limited.Key); !isKnown && from.isSuspensionOfDeleted(limited.Key) {
			o.put(owner{Key: limited.Key})
		}
	}
	for i := range o.Names {
		o.Names[i].IsDoubted = true
	}
	t.editRestrictions()
}

// rebuild forgets the owners. The keys come from the same backup or archive as the snapshot, and the leader asks again.
func (o *Owners) rebuild(*Txn, View)     { *o = Owners{} }
func (o *Owners) redact()                { *o = Owners{} }
func (*Owners) needsArchiving(View) bool { return false }

// HasLives reports whether the cluster's keys have lives that their nodes can name.
func (v View) HasLives() bool {
	return v.info.Level >= clusterinfo.EveryLifeLevel && slices.ContainsFunc(v.ring.Nodes.Kinds(), api.Kind.RunsPrograms)
}

// knowsKeysAsWellAs reports whether a snapshot is of this cluster, and has no later hosts or limits.
func (v View) knowsKeysAsWellAs(snapshot View) bool {
	hasLaterHosts := snapshot.parts.Domains.Edited > v.parts.Domains.Edited
	hasLaterLimits := snapshot.parts.Limits.Edited > v.parts.Limits.Edited
	return v.info.Cluster == snapshot.info.Cluster && !hasLaterHosts && !hasLaterLimits
}

// KeepsOwnKeys reports whether the hosts and limits of the cluster's keys stay when it restores a snapshot. Their pins stay with them.
func (v View) KeepsOwnKeys(snapshot View) bool { return v.HasLives() && v.knowsKeysAsWellAs(snapshot) }

// isSuspensionOfDeleted reports whether a name has the suspension that a deleted key has left.
func (v View) isSuspensionOfDeleted(key string) bool {
	since := v.parts.Limits.Of(key).Suspended
	return since != 0 && slices.ContainsFunc(v.parts.EndedLives, func(e EndedLife) bool { return e.Suspended == since && e.Key == key })
}

// ownedNames returns the names that have something which belongs to a life.
func (v View) ownedNames() map[string]bool {
	names := make(map[string]bool)
	for _, listed := range v.parts.Domains.Hosts {
		if listed.Key != "" {
			names[listed.Key] = true
		}
	}
	for _, limited := range v.parts.Limits.Keys {
		if limited.Limits != (api.Limits{}) || !v.isSuspensionOfDeleted(limited.Key) {
			names[limited.Key] = true
		}
	}
	for _, pin := range v.ring.Placement.Pins {
		names[pin.Key] = true
	}
	return names
}

// OwnerQuestions are the encoded keys about which the leader has to ask the nodes.
type OwnerQuestions struct {
	// Doubted and Deleted are not served until then. Deleted have no owner in the state. Proxies must drop their hosts before the question.
	Doubted []string
	Deleted []string
	Unknown []string
	// HasUnused says that the state knows owners of names that have nothing any more. Any ConfirmOwners removes those.
	HasUnused bool
}

// OwnerQuestions returns what the leader has to find out.
func (v View) OwnerQuestions() (questions OwnerQuestions) {
	if !v.HasLives() {
		return questions
	}
	names := v.ownedNames()
	for _, name := range v.parts.Owners.Names {
		switch {
		case name.IsDoubted && name.Life == "":
			questions.Deleted = append(questions.Deleted, name.Key)
		case name.IsDoubted:
			questions.Doubted = append(questions.Doubted, name.Key)
		case !names[name.Key]:
			questions.HasUnused = true
		}
		delete(names, name.Key)
	}
	for _, open := range v.parts.KeyCreations {
		delete(names, open.Key) // its end names the life
	}
	for key := range names {
		questions.Unknown = append(questions.Unknown, key)
	}
	slices.Sort(questions.Unknown)
	return questions
}

func (o *Owners) find(key string) (int, bool) {
	return slices.BinarySearchFunc(o.Names, key, func(name owner, key string) int { return strings.Compare(name.Key, key) })
}

// of returns the owner of a name. It is zero if the state knows none.
func (o *Owners) of(key string) owner {
	if i, found := o.find(key); found {
		return o.Names[i]
	}
	return owner{}
}

func (o *Owners) put(name owner) {
	i, found := o.find(name.Key)
	o.Names = slices.Clone(o.Names)
	if found {
		o.Names[i] = name
	} else {
		o.Names = slices.Insert(o.Names, i, name)
	}
}

// note records the owner of a name, if it has one.
func (o *Owners) note(found KeyLife) {
	if found.Life != "" {
		o.put(owner{KeyLife: found})
	}
}

// remove forgets the owners that match.
func (o *Owners) remove(t *Txn, matches func(owner) bool) {
	if slices.ContainsFunc(o.Names, func(name owner) bool { return name.IsDoubted && matches(name) }) {
		t.editRestrictions()
	}
	o.Names = slices.DeleteFunc(slices.Clone(o.Names), matches)
	if len(o.Names) == 0 {
		o.Names = nil // as in a snapshot
	}
}

// follow forgets the owner of a name whose life ends or begins. A beginning leaves a doubt, because it removes nothing of the former owner.
func (o *Owners) follow(t *Txn, change api.LifeChange) {
	if !t.state.HasLives() {
		return
	}
	o.Changed = t.info.Index
	o.remove(t, func(name owner) bool { return name.Key == change.Key && (change.Ended != "" || !name.IsDoubted) })
}

// trust ends the doubt about a name on an operator's word, and reports whether there was one.
func (o *Owners) trust(t *Txn, key string) bool {
	if !o.of(key).IsDoubted {
		return false
	}
	o.remove(t, func(name owner) bool { return name.Key == key })
	return true
}

// CheckOwner refuses a change for an encoded key whose owner is in doubt. The change could end with the former owner's life.
func (v View) CheckOwner(key string) *api.Problem {
	if !v.parts.Owners.of(key).IsDoubted {
		return nil
	}
	return api.NewProblem(api.CodeConflict, "a snapshot was restored, and the node of key %s has yet to confirm that it is the same key",
		api.Truncate(key)).WithNext("repeat this when the key's slot is served")
}

// keyCommand gives one name something that belongs to its owner.
type keyCommand interface{ ownedName() string }

func (c AddDomain) ownedName() string    { return c.Key }
func (c ChangeLimits) ownedName() string { return c.Key }
func (c SuspendKey) ownedName() string   { return c.Key }

// OwnerOf returns the life to which the hosts and limits of an encoded key belong, or "" if the state does not know it.
func (v View) OwnerOf(key string) api.Life { return v.parts.Owners.of(key).Life }

// appendDoubted appends a suspension for each name whose owner is in doubt.
func (o *Owners) appendDoubted(list []api.Restriction, s View) []api.Restriction {
	for _, name := range o.Names {
		if name.IsDoubted && s.parts.Limits.Of(name.Key).Suspended == 0 {
			list = append(list, api.Restriction{
				Key: name.Key, Status: api.KeySuspended, ByOperator: true, Since: s.info.Time().UTC(), Until: untilResumed,
				Reason:  "a snapshot was restored, and the key's node has yet to confirm that it is the same key",
				Message: "The service is being restored. Try again in a minute.",
			})
		}
	}
	return list
}
