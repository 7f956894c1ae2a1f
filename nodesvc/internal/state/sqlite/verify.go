package sqlite

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/sqlite/dbformat"
	"github.com/stead-io/stead/nodesvc/internal/state/audit"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile"
)

// A database's file may differ from the store in a way that no commit explains. The sidecar looks for that after a rest, in suspect
// changes, and by audits (audit.go).

// verification says whether the disk may have changed a file while no program had it open.
type verification uint8

const (
	verificationNone  verification = iota // the file has not been used since it was put in place
	verificationDue                       // requests that may write wait for an audit that has yet to begin
	verificationBegun                     // they wait for its end
	verificationDone
)

// verifyAfterRest checks that the disk has not changed the open file. If that is small, it does so before the service reads it.
func (d *database) verifyAfterRest(held context.Context) {
	r, isSmall := d.replicator, d.file.Info().Size <= dbfile.SmallMax
	if isSmall && d.compareAll() == nil { // without the cost of a round
		r.audits.Forget(d.name)
		d.setStanding(audit.Audited)
		d.setVerification(verificationDone)
		return
	}
	if d.standing() == audit.Audited {
		d.setStanding(audit.Rested)
	}
	if d.currentVerification() != verificationDone || !d.file.IsOpenElsewhere() {
		d.setVerification(verificationDue)
	}
	r.audits.Found(d.name, d.standing())
	for isDone, err := !isSmall, error(nil); !isDone && err == nil && r.audits.Waits(d.name); {
		isDone, err = d.audit(held)
	}
}

func (d *database) compareAll() (err error) {
	for pages, isDone := new(audit.Pages), false; !isDone && err == nil; {
		isDone, err = d.comparePages(pages)
	}
	return err
}

// awaitVerified audits the key's files that no program had open, so that a write cannot build on damage. Reads are served between the
// steps. It gives up on a file that a job keeps writing.
func (k *keyFiles) awaitVerified(held context.Context) error {
	r := k.replicator
	for advanced := time.Now(); ; {
		r.mu.Lock()
		databases := k.databases
		i, isAwake := slices.IndexFunc(databases, (*database).isUnverified), k.phase == keyAwake
		r.mu.Unlock()
		if i < 0 || !isAwake {
			return nil
		} else if held.Err() != nil {
			return api.NewProblem(api.CodeSlotMoving, "the key's databases are being compared with the replicated state")
		}
		d := databases[i]
		r.audits.Found(d.name, d.standing())
		switch err := (audited{r}).Audit(held, d.name); {
		case err == nil:
			advanced = time.Now()
		case !errors.Is(err, audit.ErrLater):
			return placeProblem(err)
		case time.Since(advanced) > backgroundWait:
			d.setVerification(verificationDone)
		default:
			time.Sleep(watchPause)
		}
	}
}

// recheck finds the damage that a write would hide, see dbfile.File.Recheck. It leaves a key alone that is being written.
func (k *keyFiles) recheck(held context.Context) {
	r := k.replicator
	r.mu.Lock()
	isIdle := k.phase == keyAwake && k.changing == 0
	r.mu.Unlock()
	if !isIdle || !k.turn.try() {
		return
	}
	defer k.turn.end()
	isDue := false
	for _, d := range k.list() {
		isDue = d.file != nil && d.file.Recheck() || isDue
	}
	if isDue {
		_, _ = k.serve(r.Lasting(held), 0) // it tells those whom an error concerns
	}
}

// isUnverified needs the Replicator's lock.
func (d *database) isUnverified() bool {
	return d.verification == verificationDue || d.verification == verificationBegun
}

func (d *database) currentVerification() verification {
	d.replicator.mu.Lock()
	defer d.replicator.mu.Unlock()
	return d.verification
}

func (d *database) setVerification(v verification) {
	d.replicator.mu.Lock()
	defer d.replicator.mu.Unlock()
	d.verification = v
}

// judgeChanges returns an error if no write explains some changes. If one may, it keeps what the replicas have.
func (d *database) judgeChanges(changes *dbfile.Changes) error {
	if !changes.IsSuspect() {
		return nil
	}
	events := d.eventsSoFar()
	isRequested := events.unsafe != d.covered.unsafe
	wasDeleted := events.deletions != d.covered.deletions
	isRenamed := events.renames != d.covered.renames && changes.IsOtherFile() // no disk does that, so it is a write
	switch {
	case isRequested && wasDeleted: // the request has begun another database
		return nil
	case isRenamed && changes.IsCopy() && !isRequested: // a job restores a backup, or an operator has done so by mistake
		return d.keepStored(changes, dbfile.DoubtOlder)
	case isRenamed:
		return nil
	}
	content, done, err := d.stored()
	defer done()
	if content == nil {
		return err
	}
	doubt, err := changes.Judge(content, isRequested)
	if doubt == "" || wasDeleted { // what the replicas have is a database that the service has deleted
		return err
	}
	return d.keepStored(changes, doubt)
}

// keepStored keeps what the replicas have, once for each version, before they take changes that may be damage.
func (d *database) keepStored(changes *dbfile.Changes, reason string) error {
	content, done, err := d.stored()
	defer done()
	if content == nil || content.Version() == d.keptVersion {
		return err
	}
	r := d.replicator
	loser := audit.Loser{Path: d.path, Name: strings.TrimPrefix(d.path, r.matcher.Root()), Size: dbformat.SizeOf(content), Before: content}
	loser.After = overlay{changes, content}
	d.keptVersion = content.Version()
	r.audits.Keep(loser, reason+"; the replicas of key "+api.Truncate(string(d.name.Key))+" take that change", "find out what has done that")
	return nil
}

// overlay is a database with changes.
type overlay struct {
	*dbfile.Changes
	before dbformat.Content
}

// ReadPage implements dbformat.Content.
func (o overlay) ReadPage(number uint32, dst []byte) error {
	if _, isChanged := slices.BinarySearch(o.Numbers(), number); isChanged {
		return o.Changes.ReadPage(number, dst)
	}
	return o.before.ReadPage(number, dst)
}
