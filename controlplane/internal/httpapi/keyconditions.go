package httpapi

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/tenants"
	"github.com/stead-io/stead/internal/keylist"
	"github.com/stead-io/stead/internal/site"
	"github.com/stead-io/stead/internal/slotclient"
)

const (
	// conditionsTimeout is how long the nodes may take to describe keys. What the members know must not wait long for one that hangs.
	conditionsTimeout = 3 * time.Second
	// conditionsPatience is how long a member asks again for a key whose slot moves.
	conditionsPatience = 500 * time.Millisecond
)

// keyConditionRoutes say whether keys serve, what they run, and where visitors find them.
type keyConditionRoutes struct {
	replica Replica
	beats   Beats
	hosts   *domainRoutes
	nodes   *keyNodes
}

// Only the leader hears the proxies, so the response of another member has no sites.
func (g *keyConditionRoutes) routes() []route {
	return []route{{"POST", "/v1/keys/conditions", onLeaderOrStale, g.describe}}
}

// describe answers POST /v1/keys/conditions.
func (g *keyConditionRoutes) describe(w http.ResponseWriter, r *http.Request) error {
	var asked api.KeyConditionQuery
	if problem := decodeStrict(r, &asked); problem != nil {
		return problem
	}
	keys, problem := asked.Decode()
	if problem != nil {
		return problem
	}
	var programs map[string]api.KeyCondition
	if slices.ContainsFunc(g.replica.State().Nodes.Kinds(), api.Kind.RunsPrograms) {
		ctx, client, err := g.nodes.forRequest(r)
		if err != nil {
			return err
		}
		programs = askForPrograms(ctx, client, keys)
	}

	state, now := g.replica.State(), time.Now()
	restrictions := state.Tenants().Restrictions(now).Keys
	proxies, survey := g.beats.Proxies(now), g.hosts.survey()
	var response api.KeyConditions
	for _, key := range keys {
		encoded := api.EncodeKey(key)
		condition := programs[encoded]
		condition.Key = encoded
		if i := slices.IndexFunc(restrictions, func(one api.Restriction) bool { return one.Key == encoded }); i >= 0 {
			condition.Restriction = &restrictions[i]
		}
		hosts := state.Tenants().Domains().HostsOf(encoded)
		condition.Hosts = len(hosts)
		condition.Site = site.Link(state.Settings, key, servingHosts(hosts), proxies, survey.HostState)
		response.Keys = append(response.Keys, condition)
	}
	return writeJSON(w, http.StatusOK, response)
}

// servingHosts returns the hosts that are neither wildcards nor redirects.
func servingHosts(hosts []*tenants.Domain) (names []string) {
	for _, listed := range hosts {
		if listed.Redirect == "" && !strings.HasPrefix(listed.Host, "*") {
			names = append(names, listed.Host)
		}
	}
	return names
}

// askForPrograms returns what the nodes know of the programs of keys, by encoded key. If a node could not be asked, the state says so.
func askForPrograms(ctx context.Context, client *slotclient.Client, keys [][]byte) map[string]api.KeyCondition {
	ctx, cancel := context.WithTimeout(ctx, conditionsTimeout)
	defer cancel()
	rounds := slotclient.Rounds{Patience: conditionsPatience}
	bySlot := make(map[api.Slot][]string)
	for _, key := range keys {
		slot := client.View().Slot(key)
		if bySlot[slot] == nil {
			rounds.Slots = append(rounds.Slots, slot)
		}
		bySlot[slot] = append(bySlot[slot], api.EncodeKey(key))
	}

	var mu sync.Mutex
	found := make(map[string]api.KeyCondition)
	isOpen := func(key string) bool { return found[key].State == "" }
	missing := client.AskPrimaries(ctx, rounds, func(b *slotclient.Batch) error {
		var query api.KeyConditionQuery
		for _, slot := range b.Slots {
			query.Keys = append(query.Keys, bySlot[slot]...)
		}
		var result api.KeyConditions
		request := slotclient.Request{Method: http.MethodPost, Target: api.NodeKeysPath + keylist.ConditionsName, Body: query}
		if err := client.Call(ctx, b.Node, request, &result); err != nil {
			return err
		}
		mu.Lock()
		defer mu.Unlock()
		for _, condition := range result.Keys {
			found[condition.Key] = condition
		}
		for _, slot := range b.Slots {
			if !slices.ContainsFunc(bySlot[slot], isOpen) {
				b.Done(slot)
			}
		}
		return nil
	})
	for _, m := range missing {
		for _, slot := range m.Slots {
			for _, key := range bySlot[slot] {
				found[key] = api.KeyCondition{State: api.ProgramUnknown, Reason: slotclient.Reason(m.Err)}
			}
		}
	}
	return found
}
