package chaos

import (
	"fmt"
	"slices"
	"sync"
	"time"
)

// tenantData is what the program of a tenant stores.
type tenantData struct {
	Owner  int   // of the life that has created the data
	Newest int   // the newest release that has started on the data
	Writes []int // ids
}

// tenantResponse is the response to a write.
type tenantResponse struct {
	Owner, Release int
	Secret         string
	Data           tenantData
}

// tenantWrite is a write of a tenant's client.
type tenantWrite struct {
	id             int
	owner          int // when it was sent
	newest         int // as in its response
	sent, answered time.Time
}

// rollback is a rollback or an undo that the operator has asked for, whatever its outcome.
type rollback struct {
	release          int
	withData, isUndo bool
	began, ended     time.Time // ended is zero while it may still change a key
}

// tenant is a name that one owner after another has as a key. It checks the responses to its only client, which sends one write at a time.
type tenant struct {
	key     string
	writing sync.Mutex // held for a write, or to keep the client from writing

	// Only the operator uses these.
	isPinned  bool      // false if that is unknown
	isLeaving bool      // its deletion has begun, and the next owner does not have the key yet
	quiet     time.Time // after which no command that has failed can take effect

	mu        sync.Mutex
	owner     int // grows when a deletion has succeeded
	rollbacks []rollback
	last      tenantResponse
	secrets   map[string]int // owners by their secret
	kept      []tenantWrite  // acknowledged writes that the key must have
}

func (t *tenant) do(f func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	f()
}

// check checks the response to a write. It returns how many acknowledged writes it has checked for the first time, and how many a rollback
// or an undo has removed.
func (t *tenant) check(write tenantWrite, got tenantResponse) (checked, undone int, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	isReverted := func(r rollback) bool { return r.release == got.Data.Newest && !r.withData && !r.isUndo }
	switch owner, isKnown := t.secrets[got.Secret]; {
	case got.Owner < max(write.owner, t.last.Owner):
		return 0, 0, fmt.Errorf("owner %d responds after the deletion", got.Owner)
	case got.Data.Owner != got.Owner:
		return 0, 0, fmt.Errorf("owner %d has the data of owner %d", got.Owner, got.Data.Owner)
	case isKnown && owner != got.Owner:
		return 0, 0, fmt.Errorf("owner %d has the secret of owner %d", got.Owner, owner)
	case got.Secret == "" || got.Owner == t.last.Owner && got.Secret != t.last.Secret:
		return 0, 0, fmt.Errorf("owner %d has lost the secret", got.Owner)
	case got.Release < got.Data.Newest && !slices.ContainsFunc(t.rollbacks, isReverted):
		return 0, 0, fmt.Errorf("release %d runs on the data of release %d", got.Release, got.Data.Newest)
	case got.Owner != t.last.Owner:
		t.kept = nil
	}
	var kept []tenantWrite
	for _, earlier := range t.kept {
		if slices.Contains(got.Data.Writes, earlier.id) {
			kept = append(kept, earlier)
		} else if !t.mayLose(earlier) {
			return 0, 0, fmt.Errorf("owner %d has lost write %d of %s, to the data of release %d",
				got.Owner, earlier.id, earlier.answered.Format(time.StampMilli), earlier.newest)
		}
	}
	checked, undone, write.newest = min(1, len(t.kept)), len(t.kept)-len(kept), got.Data.Newest
	t.kept, t.last, t.secrets[got.Secret] = append(kept, write), got, got.Owner
	return checked, undone, nil
}

// mayLose reports whether a write has followed the upgrade that a rollback with data removes, or the rollback that an undo removes.
func (t *tenant) mayLose(write tenantWrite) bool {
	return slices.ContainsFunc(t.rollbacks, func(r rollback) bool {
		isUndone := func(d rollback) bool {
			return d.release == r.release && d.withData && !d.isUndo && d.began.Before(write.answered)
		}
		switch {
		case !r.ended.IsZero() && r.ended.Before(write.sent):
			return false
		case r.isUndo: // it also undoes earlier rollbacks of the release
			return slices.ContainsFunc(t.rollbacks, isUndone)
		}
		return r.withData && write.newest >= r.release
	})
}
