package controlplane

import (
	"context"
	"crypto/tls"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/liveness"
)

// catchUpTimeout is how long a member waits for the others' log indexes before a renewal, and then for the entries that it lacks.
const catchUpTimeout = 2 * time.Second

var errBehind = errors.New("this member does not know yet who is in the cluster")

// renewer renews the certificates of the cluster's processes, and this member's own. It needs no leader: members with expired
// certificates cannot elect one. Package transport describes the protocol.
type renewer struct {
	config  Config
	local   *localReplica
	members *memberSet
	http    *http.Client
	started time.Time
	lastRan time.Time // when the certificate with which this member started was issued; the cluster was running then
}

// serve makes an HTTP server respond to requests for renewals, which never reach its routes.
func (r *renewer) serve(ctx context.Context, server *http.Server) {
	server.TLSNextProto = map[string]func(*http.Server, *tls.Conn, http.Handler){
		transport.ProtocolRenewal: func(_ *http.Server, conn *tls.Conn, _ http.Handler) {
			r.config.Security.TLS.ServeRenewal(conn, r.admit(ctx))
		},
	}
}

// renewOwn asks the others first, because this member may have been removed while it was off.
func (r *renewer) renewOwn(ctx context.Context) error {
	others := slices.Clone(r.config.Join)
	for _, member := range r.members.Members() {
		others = append(others, strings.TrimPrefix(member.API, "https://"))
	}
	self, _ := r.local.directory.Info(r.local.ID())
	slices.Sort(others)
	others = slices.DeleteFunc(slices.Compact(others), func(address string) bool { return address == "" || "https://"+address == self.API })
	ready := len(r.members.Members()) > 0 // before the others are asked: without Raft's configuration, some are missing
	err := r.config.Security.Renew(ctx, others)
	if err == nil || !ready || errors.Is(err, transport.ErrNotRenewable) {
		return err
	}
	return r.config.Security.TLS.RenewOwn(r.admit(ctx))
}

// admit decides by this member's state, once that is as new as any that it can reach.
func (r *renewer) admit(ctx context.Context) transport.Admit {
	return func(owner transport.Identity, expires time.Time) error {
		if !r.catchUp(ctx) {
			return errBehind
		}
		known := r.local.KnowsCluster() // after a start, only Raft's configuration is known before there is a leader
		if owner.Role != transport.RoleMember && !known {
			return errBehind
		}
		since := time.Now()
		if since.Sub(r.started) < liveness.ProxyForgottenAfter {
			since = r.lastRan // the whole cluster may have been off
		}
		switch {
		case isRenewable(owner, expires.After(since), r.local.Cluster(), r.members.Members()):
			return nil
		case !known:
			return errBehind
		}
		return transport.ErrNotRenewable
	}
}

// isRenewable reports whether the owner of a certificate is in the cluster. The cluster does not record proxies. So a proxy belongs to the
// machine whose node or member has its name, and without one it must have a recent certificate.
func isRenewable(owner transport.Identity, recent bool, cluster *fsm.Cluster, members []api.Member) bool {
	isMember := slices.ContainsFunc(members, func(m api.Member) bool { return m.Name == owner.Name }) ||
		slices.ContainsFunc(cluster.First().RequestedMembers, func(m fsm.RequestedMember) bool { return m.Name == owner.Name })
	inAny := func(holds func(*fsm.State) bool) bool { return slices.ContainsFunc(cluster.All(), holds) }
	hasNode := func(id string) bool {
		return inAny(func(s *fsm.State) bool { return owner.HoldsFor(s.Settings) && s.Nodes.Get(api.NodeID(id)) != nil })
	}
	switch owner.Role {
	case transport.RoleMember:
		return isMember
	case transport.RoleNode:
		return hasNode(owner.Name)
	case transport.RoleProxy:
		return isMember || hasNode(owner.Name) || recent && !inAny(func(s *fsm.State) bool { return s.Nodes.WasRemoved(api.NodeID(owner.Name)) })
	case transport.RoleOperator:
		machine, isRoot := strings.CutPrefix(owner.Name, "root@")
		return isRoot && hasNode(machine)
	}
	return false
}

// catchUp reports whether this member has applied all entries that the members which respond have applied.
func (r *renewer) catchUp(ctx context.Context) bool {
	members, newest := r.members.Members(), uint64(0)
	indexes := make(chan uint64)
	for _, member := range members {
		go func() { indexes <- r.indexOf(ctx, member) }()
	}
	for range members {
		newest = max(newest, <-indexes)
	}
	ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	for changed := r.local.Changed(); r.local.State().Index < newest; changed = r.local.Changed() {
		select {
		case <-changed:
		case <-ctx.Done():
			return false
		}
	}
	return true
}

// indexOf returns the last log index that another member has applied, or 0 if it does not respond.
func (r *renewer) indexOf(ctx context.Context, member api.Member) uint64 {
	ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodHead, member.API+"/livez", nil)
	if err != nil || member.ID == r.local.ID() {
		return 0
	}
	response, err := r.http.Do(request)
	if err != nil {
		return 0
	}
	defer response.Body.Close()
	index, _ := strconv.ParseUint(response.Header.Get(api.HeaderIndex), 10, 64)
	return index
}
