package httpapi

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/keylist"
	"github.com/stead-io/stead/internal/slotclient"
)

// keyTimeout is how long a member tries to ask a key's node. It is shorter than the time for which another member waits for the leader.
const keyTimeout = 7 * time.Second

// show answers GET /v1/keys/show.
func (g *keyListRoutes) show(w http.ResponseWriter, r *http.Request) error {
	key, problem := api.LookupKey(r.URL.Query())
	if problem != nil {
		return problem
	}
	var detail, ofSidecar api.KeyDetail
	err := g.askPrimary(r, key, func(get func(name, query string, result any) error) error {
		detail, ofSidecar = api.KeyDetail{}, api.KeyDetail{}
		if err := get(keylist.ShowName, "", &detail); err != nil {
			return err
		}
		if err := get(keylist.FilesName, "", &ofSidecar); api.CodeOf(err) != api.CodeUnsupported {
			return err
		}
		return nil
	})
	if err != nil {
		return err
	}
	state := g.replica.State()
	detail.Files, detail.MoreFiles, detail.Process = append([]api.KeyFile{}, ofSidecar.Files...), ofSidecar.MoreFiles, ofSidecar.Process
	detail.Alarms, detail.Minutes = append([]api.Alarm{}, detail.Alarms...), append([]api.KeyMinute{}, detail.Minutes...)
	detail.Replicas = replicasOf(state, detail.Slot, detail.Node)
	for _, restriction := range state.Tenants().Restrictions(time.Now()).Keys {
		if restriction.Key == detail.Key {
			detail.Restriction = &restriction
		}
	}
	limits := state.Tenants().LimitsOf(key)
	detail.Limits = limits.Effective
	detail.Domains = g.hosts.survey().Describe(state.Tenants().Domains().HostsOf(api.EncodeKey(key))...)
	exists := detail.HasState || state.Settings.Groups.Has(key)
	if !exists && len(detail.Domains) == 0 && len(detail.Alarms) == 0 && detail.Restriction == nil && limits.Own == (api.Limits{}) {
		return api.NewProblem(api.CodeKeyUnknown, "the key has no state, alarms or limits").WithNext("list the keys: stead keys")
	}
	return writeJSON(w, http.StatusOK, scopeOf(r).detail(detail))
}

// replicasOf returns the primary, the other in-sync replicas, and then the nodes that are yet to get the slot.
func replicasOf(state *fsm.State, slot api.Slot, primary api.NodeID) []api.KeyReplica {
	replicas := []api.KeyReplica{}
	add := func(id api.NodeID, isInSync bool) {
		node := state.Nodes.Get(id)
		if node != nil && !slices.ContainsFunc(replicas, func(r api.KeyReplica) bool { return r.Node == id }) {
			replicas = append(replicas, api.KeyReplica{Node: id, Status: string(node.Status), Primary: id == primary, InSync: isInSync})
		}
	}
	add(primary, true)
	config := state.Ring().SlotConfig(slot)
	for _, replica := range config.ISR {
		add(replica.Node, true)
	}
	for _, id := range config.Want {
		add(id, false)
	}
	return replicas
}

// logs answers GET /v1/keys/logs.
func (g *keyListRoutes) logs(w http.ResponseWriter, r *http.Request) error {
	values := r.URL.Query()
	key, problem := api.LookupKey(values)
	if problem != nil {
		return problem
	}
	limit, problem := parseLimit(values, api.KeyLogLinesMax, api.KeyLogLinesMax)
	if problem != nil {
		return problem
	}
	if _, err := time.Parse(time.RFC3339, values.Get("since")); values.Has("since") && err != nil {
		return api.NewProblem(api.CodeInvalid, "it must be a time in RFC 3339").InField("since")
	} else if values.Has("since") && !values.Has("limit") {
		limit = math.MaxInt32 // the size of a log limits it
	}
	if kinds := g.replica.State().Nodes.Kinds(); len(kinds) > 0 && !slices.ContainsFunc(kinds, api.Kind.RunsPrograms) {
		return api.NewProblem(api.CodeUnsupported, "the nodes are of the kind %s: one process has all keys, so its output belongs to no key", kinds[0].Describe()).
			WithNext("read the log of the key's node; stead keys show KEY names it")
	}
	var log api.KeyLog
	err := g.askPrimary(r, key, func(get func(name, query string, result any) error) error {
		query := url.Values{"after": {values.Get("after")}, "since": {values.Get("since")}}
		return get(keylist.LogsName, fmt.Sprintf("&limit=%d&%s", limit, query.Encode()), &log)
	})
	if err != nil {
		return err
	}
	return writeJSON(w, http.StatusOK, log)
}

// askPrimary calls try with a function that sends a GET about a key to the key's node. While the slot moves, it calls try again.
func (g *keyListRoutes) askPrimary(r *http.Request, key []byte, try func(get func(name, query string, result any) error) error) error {
	if problem := g.checkKeyed(); problem != nil {
		return problem
	}
	ctx, client, err := g.nodes.forRequest(r)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, keyTimeout)
	defer cancel()
	slot := client.View().Slot(key)
	cause := "no node serves it"
	err = client.Retry(ctx, slot, func(node ring.Node) error {
		err := try(func(name, query string, result any) error {
			return client.Call(ctx, node, slotclient.Request{Method: http.MethodGet, Target: slotclient.KeyTarget(api.NodeKeysPath+name, key) + query}, result)
		})
		if err != nil {
			cause = slotclient.Reason(err)
		}
		return err
	})
	if errors.Is(err, slotclient.ErrAgain) {
		return api.NewProblem(api.CodeOwnerDown, "cannot ask for slot %d: %s", slot, cause).WithNext("stead doctor")
	}
	return err
}
