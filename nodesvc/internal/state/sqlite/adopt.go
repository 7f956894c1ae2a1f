package sqlite

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/pace"
	"github.com/stead-io/stead/internal/sqlite/dbdisk"
	"github.com/stead-io/stead/internal/sqlite/dbformat"
	"github.com/stead-io/stead/nodesvc/internal/state/audit"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile/pagehash"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/ledger"
)

const (
	// offerPause is the time between two attempts to reach the node that is to take a database.
	offerPause = 50 * time.Millisecond
	// youthMax is for how long after the service has created a database it may go on writing to it although the key has moved away: the
	// request that creates a tenant does not hold the tenant's slot.
	youthMax = time.Minute
	// unconfirmedMax is how many offers in a row are remembered that may have been taken.
	unconfirmedMax = 200
	// offerRateMin is how many bytes that node must take each second.
	offerRateMin = 1 << 20
)

// errArrived says that the slot has come to this node during a round that began without it.
var errArrived = errors.New("this node serves the key by now")

// Offer is a database that the service has created on a node that does not serve its key, as a sign-up does. The service may go on
// writing to it, so offers follow each other.
type Offer struct {
	Key     []byte
	File    string           // what stands for the * in the pattern
	Content dbformat.Content // nil: the service has deleted it again
	Sum     uint64           // of Content, see pagehash.Sum
	Mode    fs.FileMode
	// The key's node takes the offer only if it has what the service has gone on from. Base is the sum of that, or 0 if there was no such
	// database. Unconfirmed are the sums of the offers since then whose outcome is not known.
	Base        uint64
	Unconfirmed []uint64
}

// Adopt makes an offered database the key's, on all replicas. The error is api.CodePrecondition if the key has another one.
func (r *Replicator) Adopt(ctx context.Context, offer Offer) error {
	with := replacement{name: keystate.Name{Key: offer.Key, File: offer.File}, content: offer.Content, mode: offer.Mode}
	with.before = func(stored *keystate.Database) (isNeeded bool, err error) {
		sum := uint64(0)
		if stored != nil {
			sum, err = pagehash.Sum(stored)
		}
		if err == nil && sum != offer.Sum && sum != offer.Base && !slices.Contains(offer.Unconfirmed, sum) {
			err = api.NewProblem(api.CodePrecondition, "the key's database has changed, or was deleted")
		}
		return stored != nil || offer.Content != nil, err
	}
	return r.replace(ctx, with)
}

// mayBeOffered reports whether the service has created the file, and no other node's service has had it for long.
func (d *database) mayBeOffered() bool {
	e, isKnown := d.entry()
	isYoung := time.Since(time.Unix(0, e.CreatedAt)) < youthMax && e.Mark.Sum != 0
	return d.refusal == nil && (!isKnown || e.IsOffered || isYoung)
}

// offer sends a file that the service has created to the node that serves its key. If that node refuses it, it is set aside. The caller
// has the turn.
func (d *database) offer(ctx context.Context, c *change) error {
	r := d.replicator
	for {
		events := d.eventsSoFar()
		err := d.offerOnce()
		var problem *api.Problem
		mayPass := errors.Is(err, dbformat.ErrChanged) || errors.As(err, &problem) && (problem.Retryable() || problem.Code == api.CodeOutcomeUnknown)
		switch {
		case err == nil:
			d.cover(events)
			return nil
		case errors.Is(err, dbdisk.ErrBusy):
			d.key.delayed(c, err)
			return err
		case d.key.slot.isServed():
			return errArrived
		case !mayPass:
			return d.dismissOffered(err)
		case ctx.Err() != nil || pace.Sleep(r.ctx, offerPause) != nil:
			d.key.delayed(c, err)
			return err
		}
	}
}

func (d *database) offerOnce() error {
	r := d.replicator
	e, _ := d.entry()
	offer := Offer{Key: d.name.Key, File: d.name.File, Base: e.Mark.Sum, Unconfirmed: d.unconfirmedOffers}
	changes, err := d.changes(backgroundWait, true)
	isMissing := errors.Is(err, fs.ErrNotExist)
	switch {
	case isMissing && d.eventsSoFar().removals == d.covered.removals:
		d.forget()
		return nil
	case isMissing || changes != nil && changes.PageCount() == 0:
	case err != nil || changes == nil:
		return err
	default:
		offer.Content, offer.Mode = changes, d.file.Info().Mode
		if offer.Sum, err = pagehash.Sum(changes); err == nil {
			err = changes.Check() // the node that gets the pages checks the sum
		}
		if err != nil {
			return err
		}
	}
	if offer.Content != nil || e.Mark.Sum != 0 || len(d.unconfirmedOffers) > 0 {
		if err := r.sendOffer(offer); err != nil {
			if !slices.Contains(d.unconfirmedOffers, offer.Sum) && len(d.unconfirmedOffers) < unconfirmedMax {
				d.unconfirmedOffers = append(d.unconfirmedOffers, offer.Sum)
			}
			return errors.Join(err, checkOf(changes))
		}
	}
	if d.unconfirmedOffers = nil; isMissing {
		d.forget()
		return nil
	}
	if e.Mark.Sum == 0 && offer.Content != nil {
		r.logger.Info("the service has created a database for a key of another node, which has taken it", "path", d.path)
	}
	d.file.Accept(changes)
	r.ledger.Put(d.name, ledger.Entry{
		Mark: d.file.Mark(), Version: ledger.VersionUnknown, UsedAt: time.Now().UnixNano(), Standing: audit.Audited, IsOffered: true,
	})
	return nil
}

func (r *Replicator) sendOffer(offer Offer) error {
	timeout := holdWait
	if offer.Content != nil {
		timeout += time.Duration(dbformat.SizeOf(offer.Content)/offerRateMin) * time.Second
	}
	ctx, cancel := context.WithTimeout(r.waiting, timeout)
	defer cancel()
	return r.config.Offer(ctx, offer)
}

func checkOf(changes *dbfile.Changes) error {
	if changes == nil {
		return nil
	}
	return changes.Check()
}

// dismissOffered sets a file aside that its key's node has refused.
func (d *database) dismissOffered(cause error) error {
	reason := reasonElsewhere + " and has other content for it"
	if api.CodeOf(cause) != api.CodePrecondition {
		reason = reasonElsewhere + " and has not taken it: " + cause.Error()
	}
	return d.dismiss(dismissal{reason: reason})
}
