package httpapi

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/controlplane/internal/issuer"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/tenants"
	"github.com/stead-io/stead/internal/domains"
	"github.com/stead-io/stead/internal/pace"
)

// proxiesTimeout is how long a change waits for the proxies. It is shorter than a client's attempt, and the client repeats the request.
const proxiesTimeout = 2 * time.Second

// proxiesPollInterval is how often a change that waits looks at the beats. A visitor who signs up waits for it.
const proxiesPollInterval = 10 * time.Millisecond

// domainRoutes list and change the hosts, and hand them to the proxies.
type domainRoutes struct {
	replica Replica
	beats   Beats
	roster  RosterHolder
	owners  keyOwners
	issuer  issuer.Config
}

func (g *domainRoutes) routes() []route {
	return []route{
		{"GET", "/v1/domains", onLeaderOrStale, g.list},
		{"GET", "/v1/domains/status", onLeader, g.showStatus},
		{"POST", "/v1/domains/add", onLeader, g.add},
		{"POST", "/v1/domains/remove", onLeader, g.remove},
		{"GET", "/v1/proxies/{id}/domains", anyMember, g.update},
	}
}

func (g *domainRoutes) table() *tenants.Domains { return g.replica.State().Tenants().Domains() }

func (g *domainRoutes) survey() *issuer.Survey {
	return g.issuer.Survey(g.replica.State(), g.beats.Proxies(time.Now()), time.Now())
}

// list answers GET /v1/domains.
func (g *domainRoutes) list(w http.ResponseWriter, r *http.Request) error {
	hosts := g.table().Hosts
	if query := r.URL.Query(); query.Has("host") {
		name, problem := domains.ParseHost(query.Get("host"))
		if problem != nil {
			return problem
		}
		above := domains.WildcardAbove(name)
		hosts = slices.DeleteFunc(slices.Clone(hosts), func(listed *tenants.Domain) bool { return listed.Host != name && listed.Host != above })
	}
	list := api.DomainList{Domains: g.survey().Describe(hosts...), Account: g.issuer.AccountURL()}
	return writeJSON(w, http.StatusOK, scopeOf(r).hosts(list))
}

// showStatus answers GET /v1/domains/status.
func (g *domainRoutes) showStatus(w http.ResponseWriter, _ *http.Request) error {
	status, _ := g.survey().Status()
	return writeJSON(w, http.StatusOK, status)
}

// update answers GET /v1/proxies/{id}/domains.
func (g *domainRoutes) update(w http.ResponseWriter, r *http.Request) error {
	has, err := api.ParseVersion(cmp.Or(r.URL.Query().Get("after"), "0-0"))
	if err != nil {
		return api.NewProblem(api.CodeInvalid, "%v", err).InField("after")
	}
	state := g.replica.State()
	update := state.Tenants().Domains().After(has)
	update.Cluster = state.Cluster
	return writeJSON(w, http.StatusOK, update)
}

// add answers POST /v1/domains/add.
func (g *domainRoutes) add(w http.ResponseWriter, r *http.Request) (err error) {
	var asked api.DomainAdd
	if problem := decodeStrict(r, &asked); problem != nil {
		return problem
	}
	host, problem := domains.ParseHost(asked.Host)
	if problem = cmp.Or(problem, g.survey().CheckProxies()); problem != nil {
		return problem
	}
	command := tenants.AddDomain{Host: host, Key: asked.Key, Force: asked.Force, SkipDNSCheck: asked.SkipDNSCheck, Renew: asked.Renew}
	command.API, command.ByToken = asked.API, scopeOf(r) != nil
	if asked.Redirect != "" {
		command.Redirect, problem = domains.ParseTarget(asked.Redirect)
		if problem != nil {
			return problem
		}
	}
	if asked.Renew && (g.issuer.URL == "" || asked.Certificate != "") {
		return api.NewProblem(api.CodeInvalid, "it needs --acme-email on the members, and no certificate").InField("renew")
	}
	if asked.Certificate != "" || asked.PrivateKey != "" {
		if command.Certificate, err = g.seal(host, asked); err != nil {
			return err
		}
	}
	return g.change(w, r, host, command.Key, command)
}

// seal checks an operator's certificate, and encrypts its key.
func (g *domainRoutes) seal(host string, asked api.DomainAdd) (*domains.Certificate, error) {
	if why := cmp.Or(g.survey().Unserved(), g.survey().Unopened(g.issuer.Seal.ID())); why != "" {
		return nil, api.NewProblem(api.CodeUnsupported, "%s", why)
	}
	sealed, err := g.issuer.Seal.Seal(host, []byte(asked.Certificate), []byte(asked.PrivateKey))
	if err == nil {
		err = domains.CheckPeriods(sealed.Whole(), time.Now())
	}
	if err != nil {
		return nil, api.NewProblem(api.CodeInvalid, "%v", err).InField("certificate")
	}
	return sealed, nil
}

// remove answers POST /v1/domains/remove.
func (g *domainRoutes) remove(w http.ResponseWriter, r *http.Request) error {
	var asked api.DomainRemove
	if problem := decodeStrict(r, &asked); problem != nil {
		return problem
	}
	host, problem := domains.ParseHost(asked.Host)
	if problem != nil {
		return problem
	}
	var key string
	if listed := g.table().Find(host); listed != nil && !scopeOf(r).hides(listed.Key) {
		key = listed.Key
	}
	return g.change(w, r, host, key, tenants.RemoveDomains{Host: host, TokenPrefix: scopeOf(r).prefix()})
}

// change proposes a command about the host of an encoded key, which may be empty, and responds when the proxies know the result.
func (g *domainRoutes) change(w http.ResponseWriter, r *http.Request, host, key string, command fsm.Command) error {
	result, err := g.owners.propose(w, r, key, nil, command)
	if err != nil {
		return err
	}
	down, err := g.awaitProxies(r.Context())
	if err != nil {
		return err
	}
	response := api.DomainChanged{Host: host, State: api.DomainNone, Change: result.Change}
	if listed := g.table().Find(host); listed != nil && !scopeOf(r).hides(listed.Key) { // after a repetition, it may be another key's
		if problem := g.survey().CheckProxies(); problem != nil { // none has confirmed
			return problem
		}
		response.Domain = g.survey().Describe(listed)[0]
	}
	response.Note = noteOfDown(down)
	if sources := g.table().RedirectingTo(host); len(sources) > 0 && g.table().Find(host) == nil && scopeOf(r) == nil {
		response.Note = joinNotes(response.Note, "these hosts still redirect to it: "+api.Truncate(strings.Join(sources, ", ")))
	}
	return writeJSON(w, http.StatusOK, response)
}

// awaitProxies waits until the proxies have the current table. It returns those that are down.
func (g *domainRoutes) awaitProxies(ctx context.Context) (down []string, err error) {
	revision := g.table().Revision
	return awaitConfirmed(ctx, g.replica, func() (late, down []string) { return g.lacking(revision) })
}

// awaitConfirmed waits until no proxy that is up lacks a change. It returns those that are down.
func awaitConfirmed(ctx context.Context, replica Replica, lacking func() (late, down []string)) (down []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, proxiesTimeout)
	defer cancel()
	for {
		late, down := lacking()
		if len(late) == 0 && replica.IsLeader() {
			return down, nil
		}
		if pace.Sleep(ctx, proxiesPollInterval) != nil {
			return nil, api.NewProblem(api.CodeProxiesBehind, "the change is recorded, but these proxies have not confirmed it: %s",
				api.Truncate(strings.Join(late, ", "))).WithNext("read their logs")
		}
	}
}

// noteOfDown names the proxies that could not confirm a change.
func noteOfDown(down []string) string {
	if len(down) == 0 {
		return ""
	}
	return "these proxies are down or cut off, and learn of it when they return: " + api.Truncate(strings.Join(down, ", "))
}

// lacking returns the proxies without a revision.
func (g *domainRoutes) lacking(revision api.Version) (late, down []string) {
	return issuer.ProxiesLacking(revision, g.roster.Roster(), g.beats.Proxies(time.Now()))
}
