package httpapi

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/doctor"
)

const (
	// examinationInterval is the shortest time between two examinations of the cluster.
	examinationInterval = 5 * time.Second
	// examinationAgeMax is how long findings are shown. An examination takes up to 3 s if a member does not respond.
	examinationAgeMax = 15 * time.Second
	// examinationBodyMax is how much of a member's response is read, in bytes.
	examinationBodyMax = 4 << 20
)

// examination has what is wrong in the cluster, as far as the members know: they send no requests to nodes and proxies.
type examination struct {
	members Membership
	local   localMember
	remote  remoteMember // without its base

	latest atomic.Pointer[findings]
	mu     sync.Mutex // held while examining
}

type findings struct {
	at       time.Time
	findings []api.Finding
}

// renew examines the cluster, unless that was done a short time ago.
func (e *examination) renew(ctx context.Context) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if latest := e.latest.Load(); latest != nil && time.Since(latest.at) < examinationInterval {
		return
	}
	self, name := e.self()
	facts := doctor.Gather(ctx, doctor.Config{Members: []string{self}, Here: "member " + name, Ask: func(base string) (doctor.Asker, error) {
		if base == self {
			return e.local, nil
		}
		remote := e.remote
		remote.base = base
		return remote, nil
	}})
	if ctx.Err() != nil {
		return // processes may only seem to be silent
	}
	found := &findings{at: time.Now(), findings: []api.Finding{}}
	examined := doctor.Examine(facts)
	slices.SortStableFunc(examined, func(a, b doctor.Finding) int { return int(b.Level - a.Level) })
	for _, finding := range examined {
		if finding.Level > doctor.OK {
			found.findings = append(found.findings, api.Finding{Level: finding.Level.String(), Check: finding.Check, What: finding.What, Do: finding.Do})
		}
	}
	e.latest.Store(found)
}

// self returns the base URL and the name of this member.
func (e *examination) self() (base, name string) {
	id := e.local.replica.ID()
	for _, member := range e.members.Members() {
		if member.ID == id {
			return member.API, member.Name
		}
	}
	return "", string(id)
}

// localMember implements doctor.Asker for this member.
type localMember struct {
	replica  Replica
	beats    Beats
	auth     *authenticator
	registry prometheus.Gatherer
	hosts    *domainRoutes
	// These functions return what the API would respond with.
	cluster func() api.Cluster
	nodes   func(page nodePage, seesKeys bool) api.NodeList
	proxies func() api.ProxyList
	changes func(filter api.ChangeFilter, before api.ChangeID, limit int, seesKeys bool) (api.ChangeList, error)
	archive func(seesKeys bool) api.ArchiveStatus
}

func (m localMember) Cluster(context.Context) (api.Cluster, error) { return m.cluster(), nil }
func (m localMember) Nodes(context.Context) (api.NodeList, error) {
	return m.nodes(nodePage{}, m.auth.disabled()), nil
}
func (m localMember) Close() {}

// Node is not asked for the names of files, because everyone who may read sees the findings.
func (m localMember) Node(context.Context, api.NodeID) (api.Node, error) {
	return api.Node{}, errNotAsked
}

func (m localMember) Proxies(context.Context) (api.ProxyList, error) {
	if !m.replica.IsLeader() {
		return api.ProxyList{}, errNotAsked
	}
	return m.proxies(), nil
}

func (m localMember) Traffic(_ context.Context, window time.Duration) (api.Traffic, error) {
	traffic, problem := m.beats.Traffic(window, time.Now())
	if problem != nil {
		return api.Traffic{}, problem
	}
	shown := *traffic
	if !m.auth.disabled() {
		shown.Keys = nil // everyone who may read sees the findings
	}
	return shown, nil
}

func (m localMember) Load(context.Context) (api.ClusterLoad, error) {
	return clusterLoad(m.replica, m.beats)
}

// Alarms, those of keys, has no details of examples, because everyone who may read sees the findings.
func (m localMember) Alarms(context.Context) (api.AlarmSummary, error) {
	summary, problem := m.beats.KeyAlarms(time.Now())
	if problem != nil {
		return summary, problem
	}
	return summary.WithoutDetails(), nil
}

// Restrictions has keys only if the cluster has no roles, because everyone who may read sees the findings.
func (m localMember) Restrictions(context.Context) (api.Restrictions, error) {
	list := m.replica.State().Tenants().Restrictions(time.Now())
	if m.auth.disabled() {
		return list, nil
	}
	return list.WithoutKeys(), nil
}

// Erasures has no keys: the findings do not name them.
func (m localMember) Erasures(context.Context) (api.ErasureList, error) {
	return m.replica.State().Tenants().Erasures().WithoutKeys(), nil
}

func (m localMember) DomainStatus(context.Context) (api.DomainStatus, error) {
	if !m.replica.IsLeader() {
		return api.DomainStatus{}, errNotAsked
	}
	status, _ := m.hosts.survey().Status()
	return status, nil
}

// Programs has the values of variables, which no finding quotes.
func (m localMember) Programs(context.Context) (api.ProgramList, error) {
	return m.replica.State().Tenants().Programs(), nil
}

// ArchiveStatus has the texts that may name keys only if the cluster has no roles.
func (m localMember) ArchiveStatus(context.Context) (api.ArchiveStatus, error) {
	return m.archive(m.auth.disabled()), nil
}

func (m localMember) RingChanges(_ context.Context, limit int) (api.ChangeList, error) {
	return m.changes(api.ChangeFilter{NoData: true}, 0, limit, m.auth.disabled())
}

func (m localMember) DiffChange(_ context.Context, id api.ChangeID) (api.RingDiff, error) {
	diff, problem := m.replica.State().Past().DiffChange(string(api.PointAfter(id)))
	return diff, errorOrNil(problem)
}

func (m localMember) PrimariesAt(_ context.Context, at api.RingPoint) (api.RingPrimaries, error) {
	then, problem := m.replica.State().Past().Ring(at, time.Now())
	if problem != nil {
		return api.RingPrimaries{}, problem
	}
	return then.Primaries(), nil
}

func (m localMember) Metrics(ctx context.Context) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "/metrics", nil)
	if err != nil {
		return nil, err
	}
	var text textResponse
	promhttp.HandlerFor(m.registry, promhttp.HandlerOpts{DisableCompression: true}).ServeHTTP(&text, request)
	return text.Bytes(), nil
}

// textResponse is an http.ResponseWriter that keeps only the body.
type textResponse struct {
	bytes.Buffer
	header http.Header
}

func (t *textResponse) WriteHeader(int) {}
func (t *textResponse) Header() http.Header {
	if t.header == nil {
		t.header = make(http.Header)
	}
	return t.header
}

// errNotAsked is why a member has not said something that the examination gets from another one.
var errNotAsked = errors.New("it was not asked")

// remoteMember implements doctor.Asker for another member.
type remoteMember struct {
	base    string
	prefix  func() string // of the service's paths
	http    *http.Client
	auth    *authenticator
	cluster func() api.Cluster // as this member sees it
}

func (m remoteMember) Nodes(context.Context) (api.NodeList, error) {
	return api.NodeList{}, errNotAsked
}

func (m remoteMember) Node(context.Context, api.NodeID) (api.Node, error) {
	return api.Node{}, errNotAsked
}

func (m remoteMember) Proxies(context.Context) (api.ProxyList, error) {
	return api.ProxyList{}, errNotAsked
}

func (m remoteMember) Traffic(context.Context, time.Duration) (api.Traffic, error) {
	return api.Traffic{}, errNotAsked
}

func (m remoteMember) Alarms(context.Context) (api.AlarmSummary, error) {
	return api.AlarmSummary{}, errNotAsked
}

func (m remoteMember) Restrictions(context.Context) (api.Restrictions, error) {
	return api.Restrictions{}, errNotAsked
}

func (m remoteMember) RingChanges(context.Context, int) (api.ChangeList, error) {
	return api.ChangeList{}, errNotAsked
}

func (m remoteMember) Close() {}

// Cluster asks the member. In a cluster with tokens but without certificates, members cannot authenticate. There it is enough that
// the two have recently been in contact.
func (m remoteMember) Cluster(ctx context.Context) (cluster api.Cluster, err error) {
	if m.auth.identified || m.auth.tokens == nil {
		text, err := m.get(ctx, "/v1/cluster?consistency=stale")
		if err == nil {
			err = json.Unmarshal(text, &cluster)
		}
		return cluster, err
	}
	cluster = m.cluster()
	if !slices.ContainsFunc(cluster.Members, func(member api.Member) bool { return member.API == m.base && member.Alive }) {
		return cluster, errors.New("no contact")
	}
	return cluster, nil
}

func (m remoteMember) Metrics(ctx context.Context) ([]byte, error) { return m.get(ctx, "/metrics") }

func (m remoteMember) get(ctx context.Context, path string) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, m.base+m.prefix()+path, nil)
	if err != nil {
		return nil, err
	}
	response, err := m.http.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("it responded with %s", response.Status)
	}
	return io.ReadAll(io.LimitReader(response.Body, examinationBodyMax))
}
