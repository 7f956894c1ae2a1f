package keyops

import (
	"errors"
	"io/fs"
	"net/http"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/keylist"
	"github.com/stead-io/stead/nodesvc/internal/endpoint"
)

// show responds with what the node knows of a key, which may be nothing.
func (l *keyLister) show(w http.ResponseWriter, r *http.Request) error {
	key, problem := api.LookupKey(r.URL.Query())
	if problem != nil {
		return problem
	}
	opened, service, problem := l.Open()
	if problem != nil {
		return problem
	}
	var detail api.KeyDetail
	entry := keylist.Entry{Key: key, Slot: l.Node.View().Slot(key), Node: l.Node.ID()}
	err := l.Node.Read(r.Context(), key, func() (err error) {
		state, err := service.Key(entry.Slot, key)
		if err == nil {
			detail.HasState, entry.Bytes, entry.Written = true, state.Bytes, keylist.Milliseconds(state.Written)
		} else if !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		if opened.Alarms == nil {
			return nil
		}
		detail.Alarms, err = opened.Alarms.Store.OfKey(entry.Slot, key, "", api.KeyAlarmsMax+1, time.Now())
		return err
	})
	if err != nil {
		return err
	}
	if detail.MoreAlarms = len(detail.Alarms) > api.KeyAlarmsMax; detail.MoreAlarms {
		detail.Alarms = detail.Alarms[:api.KeyAlarmsMax]
	}
	for i := range detail.Alarms {
		alarm := &detail.Alarms[i]
		alarm.Headers, alarm.Body, alarm.Data = nil, "", nil
	}
	detail.Minutes = l.Limiter.Minutes(key)
	for _, minute := range detail.Minutes {
		entry.Requests += minute.Requests
	}
	detail.KeySummary = entry.Summary()
	endpoint.WriteJSON(w, detail)
	return nil
}
