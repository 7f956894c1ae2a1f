package nodesvc

import (
	"context"
	"errors"
	"io/fs"
	"net/http"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/keychange"
	"github.com/stead-io/stead/nodesvc/alarms"
)

// keyDeleter deletes keys whose slots this node serves.
type keyDeleter struct{ keyChanger }

func (d keyDeleter) routes() []keyRoute {
	return []keyRoute{{method: http.MethodPost, name: keychange.DeleteName, serve: d.serve, forNodes: true}}
}

func (d keyDeleter) serve(w http.ResponseWriter, r *http.Request) error {
	var asked keychange.Delete
	opened, service, err := d.read(w, r, &asked)
	if err != nil {
		return err
	}
	key, problem := api.KeyDelete{Key: asked.Key}.Decode()
	if problem != nil {
		return problem
	}
	reportChange(w, func(report *changeReport) (any, error) {
		deletion := &keyDeletion{keyChanger: d.keyChanger, opened: opened, service: service, key: key}
		deletion.result.Slot = d.node.View().Slot(key)
		if opened.alarms != nil && !asked.IsByAlarm { // the alarm's handler could write to the key, or schedule another alarm
			report.begin("waiting for an alarm", 0)
			release, err := opened.alarms.runner.HoldKey(r.Context(), deletion.result.Slot, key)
			if err != nil {
				return nil, err
			}
			defer release()
		}
		report.begin("deleting", 0)
		return &deletion.result, d.around(r.Context(), key, true, deletion.run)
	})
	return nil
}

// keyDeletion is one attempt to delete a key.
type keyDeletion struct {
	keyChanger
	opened  *openedSlots
	service Keyed
	key     []byte
	result  keychange.Deleted
}

// run deletes the alarms before the state: if the node ends in between, no alarm brings the state back.
func (d *keyDeletion) run(_, ctx context.Context, mayApply func()) error {
	ctx = asDeletion(ctx)
	if d.opened.alarms != nil && d.opened.alarms.store.InUse() {
		count, err := d.node.alarms.update(ctx, d.key, alarms.DeleteKey(d.key))
		if err != nil {
			return err
		}
		if d.result.Alarms, _ = count.(int); d.result.Alarms > 0 {
			d.result.Found = true
			mayApply()
		}
	}
	if err := d.install(ctx, d.key, d.records, mayApply); err != nil {
		return err
	}
	if err := d.opened.deleteMarks(ctx, d.result.Slot, d.key, 0); err != nil { // a job may have run the key in between
		return err
	}
	d.node.limiter.forget(d.key)
	d.node.archive.planned.forgetKey(d.key)
	return d.node.Read(ctx, d.key, func() error {
		for _, held := range d.opened.engine.Slots() {
			if held.Slot == d.result.Slot {
				d.result.Epoch, d.result.Seq = held.Epoch, held.Committed
			}
		}
		return nil
	})
}

// records runs with the key locked. It also deletes a key without state, of which the service may have remains, such as part of a copy.
func (d *keyDeletion) records(yield func([]byte, error) bool) {
	_, err := d.service.Key(d.result.Slot, d.key)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		yield(nil, err)
		return
	}
	d.result.Found = d.result.Found || err == nil
	d.service.Install(d.result.Slot, d.key, nil)(yield)
}
