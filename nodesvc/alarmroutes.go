package nodesvc

import (
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"strconv"
	"unicode/utf8"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/alarms"
	"github.com/stead-io/stead/nodesvc/replication"
)

// alarmRequestMax limits the JSON of an alarm, in which each byte of the body may take six.
const alarmRequestMax = 6*api.AlarmBodyMax + 6*api.AlarmHeadMax

// alarmsDefault is how many alarms a list has.
const (
	alarmsDefault = 100
	alarmsMax     = 1000
)

// serveKey serves a request for the alarms of a key.
type serveKey func(w http.ResponseWriter, r *http.Request, key []byte) error

// AlarmsHandler returns a handler for the alarms of keys, for a service that runs beside the node. The path is /alarms or /alarms/{name}, and
// the header Stead-Key has the key. Only the service may reach it. A slot that is about to move waits for these requests if it waits for
// the service: they may be part of what the service does for another request.
func (n *Node) AlarmsHandler() http.Handler { return alarmRoutes{n.alarms}.forService() }

// alarmRoutes serves the requests of clients and of the service for the alarms of one key.
type alarmRoutes struct{ alarms *keyAlarms }

// clientAlarms is the handler of requests with a key for the key's alarms. It is behind the guard, which knows it by its type.
type clientAlarms struct{ http.Handler }

func (a alarmRoutes) forClients() clientAlarms {
	return clientAlarms{a.at(api.AlarmsPath, byClient, forKey)}
}

// forService implements Node.AlarmsHandler.
func (a alarmRoutes) forService() http.Handler {
	return a.at("/alarms", byService, func(serve serveKey) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			key, err := api.DecodeKey(r.Header.Get(api.HeaderKey))
			if err != nil {
				api.NewProblem(api.CodeBadKey, "%s: %v", api.HeaderKey, err).WriteTo(w)
				return
			}
			if err := serve(w, r.WithContext(replication.Join(r.Context())), key); err != nil {
				problemOf(err).WriteTo(w)
			}
		}
	})
}

// at returns a handler for the alarms of a key at a path. withKey finds the key.
func (a alarmRoutes) at(path string, by scheduler, withKey func(serveKey) http.HandlerFunc) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET "+path, withKey(a.list))
	mux.HandleFunc("GET "+path+"/{name}", withKey(a.show))
	mux.HandleFunc("PUT "+path+"/{name}", withKey(func(w http.ResponseWriter, r *http.Request, key []byte) error {
		return a.put(w, r, key, by)
	}))
	mux.HandleFunc("DELETE "+path+"/{name}", withKey(a.delete))
	mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Allow", "GET, PUT, DELETE")
		api.NewProblem(api.CodeMethodNotAllowed, "%s is not one of GET, PUT and DELETE, or the path has no name, or one whose slashes are not percent-encoded", api.Truncate(r.Method)).WriteTo(w)
	})
	return mux
}

func forKey(serve serveKey) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		err := error(noKeyForAlarms)
		if key := KeyOf(r.Context()); key != nil {
			err = serve(w, r, key)
		}
		if err != nil {
			WriteError(w, r, err)
		}
	}
}

var noKeyForAlarms = api.NewProblem(api.CodeNoKey, "an alarm belongs to a sharding key, and the request has none")

// hasZeroInterval reports whether an alarm has "every": 0. In api.Alarm, that looks like an alarm that is not meant to repeat.
func hasZeroInterval(body []byte) bool {
	var alarm struct {
		Every *float64 `json:"every"`
	}
	return json.Unmarshal(body, &alarm) == nil && alarm.Every != nil && *alarm.Every == 0
}

func (a alarmRoutes) put(w http.ResponseWriter, r *http.Request, key []byte, by scheduler) error {
	var alarm api.Alarm
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, alarmRequestMax))
	var tooLong *http.MaxBytesError
	switch {
	case errors.As(err, &tooLong):
		return api.NewProblem(api.CodeTooLarge, "the body of an alarm has at most %d bytes", api.AlarmBodyMax)
	case err != nil:
		return api.NewProblem(api.CodeInvalid, "the body ended early")
	case !utf8.Valid(body): // JSON would replace the other bytes
		return api.NewProblem(api.CodeInvalid, "the alarm has text that is not UTF-8; send such a body as data, in base64")
	}
	if problem := api.DecodeStrict(body, &alarm); problem != nil {
		return problem
	}
	if hasZeroInterval(body) {
		return api.NewProblem(api.CodeInvalid, "every must be at least 1 second; leave it out for an alarm that does not repeat").InField("every")
	}
	name := r.PathValue("name")
	if alarm.Name != "" && alarm.Name != name {
		return api.NewProblem(api.CodeInvalid, "the name differs from that in the path").InField("name")
	}
	alarm.Name = name
	stored, isNew, err := a.alarms.schedule(r.Context(), key, alarm, by, r.Header)
	if err != nil {
		return err
	}
	w.Header().Set("Content-Type", api.TypeJSON)
	if isNew {
		w.WriteHeader(http.StatusCreated)
	}
	return json.NewEncoder(w).Encode(stored)
}

func (a alarmRoutes) show(w http.ResponseWriter, r *http.Request, key []byte) error {
	alarm, err := a.alarms.get(r.Context(), key, r.PathValue("name"))
	if errors.Is(err, alarms.ErrAbsent) {
		return noSuchAlarm(r)
	}
	if err == nil {
		writeJSON(w, alarm)
	}
	return err
}

func noSuchAlarm(r *http.Request) error {
	return api.NewProblem(api.CodeNotFound, "the key has no alarm %q", api.Truncate(r.PathValue("name")))
}

func (a alarmRoutes) delete(w http.ResponseWriter, r *http.Request, key []byte) error {
	err := a.alarms.delete(r.Context(), key, r.PathValue("name"))
	if errors.Is(err, alarms.ErrAbsent) {
		return noSuchAlarm(r)
	}
	if err == nil {
		w.WriteHeader(http.StatusNoContent)
	}
	return err
}

// list responds with the alarms of a key, in the order of their names.
func (a alarmRoutes) list(w http.ResponseWriter, r *http.Request, key []byte) error {
	limit, problem := limitOf(r)
	if problem != nil {
		return problem
	}
	found, err := a.alarms.list(r.Context(), key, r.URL.Query().Get("after"), limit)
	if err != nil {
		return err
	}
	list := api.Alarms{Alarms: append([]api.Alarm{}, found...)}
	if len(list.Alarms) == limit {
		list.Next = list.Alarms[limit-1].Name
	}
	writeJSON(w, list)
	return nil
}

func limitOf(r *http.Request) (int, *api.Problem) {
	text := r.URL.Query().Get("limit")
	if text == "" {
		return alarmsDefault, nil
	}
	limit, err := strconv.Atoi(text)
	if err != nil || limit < 1 || limit > alarmsMax {
		return 0, api.NewProblem(api.CodeInvalid, "limit must be from 1 to %d", alarmsMax).InField("limit")
	}
	return limit, nil
}
