package keyops

import (
	"cmp"
	"context"
	"net/http"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/keychange"
	"github.com/stead-io/stead/internal/lifecheck"
	"github.com/stead-io/stead/nodesvc/fulldisk"
	"github.com/stead-io/stead/nodesvc/internal/alarms"
)

// Delete has the node that serves a key delete it, see nodesvc.Node.DeleteKey.
func (o *Operations) Delete(ctx context.Context, key []byte) error {
	nodes, err := o.nodes()
	if err != nil {
		return err
	}
	deleted, err := keychange.DeleteKey(ctx, nodes, keychange.Delete{Key: api.EncodeKey(key), IsByAlarm: alarms.IsSending(ctx, key)}, nil)
	return o.endLife(ctx, key, deleted, err)
}

// DeleteHere is Delete for a key that this node serves. It repeats nothing, and needs the control plane only for hosts and limits. The
// caller knows that all nodes can read the records.
func (o *Operations) DeleteHere(ctx context.Context, key []byte) error {
	opened, service, problem := o.Open()
	if problem != nil {
		return problem
	}
	deletion := &keyDeletion{Operations: o, opened: opened, service: service, key: key}
	err := deletion.attempt(ctx, false, new(Report))
	return o.endLife(ctx, key, deletion.result, err)
}

// endLife completes a deletion that has not failed. Also a key without state may have hosts left.
func (o *Operations) endLife(ctx context.Context, key []byte, deleted keychange.Deleted, err error) error {
	if err == nil {
		err = o.ChangeLife(ctx, key, cmp.Or(deleted.Life, api.LifeUnknown), "")
	}
	if err == nil && !deleted.Found {
		return keychange.Unknown()
	}
	return err
}

// serveDelete deletes a key whose slot this node serves.
func (o *Operations) serveDelete(w http.ResponseWriter, r *http.Request) error {
	var asked keychange.Delete
	opened, service, err := o.ReadRequest(w, r, &asked)
	if err != nil {
		return err
	}
	key, problem := api.KeyDelete{Key: asked.Key}.Decode()
	if problem != nil {
		return problem
	}
	Respond(w, func(report *Report) (any, error) {
		deletion := &keyDeletion{Operations: o, opened: opened, service: service, key: key, meant: asked.Life}
		return &deletion.result, deletion.attempt(context.WithValue(r.Context(), erasureKey{}, asked.IsErasure), asked.IsByAlarm, report)
	})
	return nil
}

// keyDeletion is one attempt to delete a key.
type keyDeletion struct {
	*Operations
	opened  *Slots
	service Service
	key     []byte
	meant   api.Life // empty: any life
	result  keychange.Deleted
}

func (d *keyDeletion) attempt(ctx context.Context, isByAlarm bool, report *Report) error {
	d.result.Slot = d.Node.View().Slot(d.key)
	if d.checkLife() != nil { // another owner's program must not even stop; only a read proves that the state is current
		if err := d.Node.Read(ctx, d.key, d.checkLife); err != nil {
			return err
		}
	}
	if d.opened.Alarms != nil && !isByAlarm { // the alarm's handler could write to the key, or schedule another alarm
		report.Begin("waiting for an alarm", 0)
		release, err := d.opened.Alarms.Runner.HoldKey(ctx, d.result.Slot, d.key)
		if err != nil {
			return err
		}
		defer release()
	}
	report.Begin("deleting", 0)
	return d.Around(WithLifeCheck(ctx, d.checkLife), d.key, true, d.run)
}

// checkLife refuses a key for which the deletion is not meant.
func (d *keyDeletion) checkLife() error {
	if d.meant == "" {
		return nil
	}
	present, err := d.LifeOf(d.service, d.result.Slot, d.key)
	if problem := lifecheck.Refuse(d.meant, present); err == nil && problem != nil {
		return problem
	}
	return err
}

// run deletes the alarms before the state: if the node ends in between, no alarm brings the state back.
func (d *keyDeletion) run(_, ctx context.Context, mayApply func()) error {
	ctx = AsDeletion(fulldisk.Freeing(ctx))
	if d.opened.Alarms != nil && d.opened.Alarms.Store.InUse() {
		count, err := d.UpdateAlarms(ctx, d.key, alarms.DeleteKey(d.key))
		if err != nil {
			return err
		}
		if d.result.Alarms, _ = count.(int); d.result.Alarms > 0 {
			d.result.Found = true
			mayApply()
		}
	}
	if err := d.Install(ctx, d.key, d.records, mayApply); err != nil {
		return err
	}
	if err := d.opened.DeleteMarks(ctx, d.result.Slot, d.key, 0); err != nil { // a job may have run the key in between
		return err
	}
	d.Limiter.Forget(d.key)
	d.Deleted(d.key)
	return d.Node.Read(ctx, d.key, func() error {
		for _, held := range d.opened.Engine.Slots() {
			if held.Slot == d.result.Slot {
				d.result.Epoch, d.result.Seq = held.Epoch, held.Committed
			}
		}
		return nil
	})
}

// records runs with the key locked. It also deletes a key without state, of which the service may have remains, such as part of a copy.
func (d *keyDeletion) records(yield func([]byte, error) bool) {
	life, err := d.LifeOf(d.service, d.result.Slot, d.key)
	if err = cmp.Or(err, d.checkLife()); err != nil {
		yield(nil, err)
		return
	}
	d.result.Found, d.result.Life = d.result.Found || life != "", life
	d.service.Install(d.result.Slot, d.key, nil)(yield)
}
