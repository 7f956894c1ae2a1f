package doctor

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
)

// Certificate is that of a member, node or proxy.
type Certificate struct {
	transport.Validity        // zero if it is not known
	Owner              string // such as "node n1"
	Static             bool   // the owner is no process of Stead, and does not renew it
	IsMissing          bool   // the owner has accepted a connection, but has shown no certificate of the cluster

	address string // at which the owner shows it
}

// askCertificates finds out how long the certificates last. Members and proxies report it.
// The others show their certificates in a handshake.
func (g *gatherer) askCertificates(ctx context.Context, facts *Facts) {
	var all []Certificate
	for _, member := range facts.measured() {
		found := Certificate{Owner: member.process(), address: strings.TrimPrefix(member.API, "https://")}
		if overdue, known := member.Series["stead_certificate_overdue_timestamp_seconds"]; known {
			found.Ends, found.Overdue = time.Unix(int64(member.Series["stead_certificate_expires_timestamp_seconds"]), 0), time.Unix(int64(overdue), 0)
		}
		all = append(all, found)
	}
	if facts.Nodes != nil {
		for _, node := range facts.Nodes.Nodes {
			if mayAsk(node) {
				all = append(all, Certificate{Owner: "node " + string(node.ID), Static: node.Lease == api.LeaseNone, address: node.Address})
			}
		}
	}
	if facts.Proxies != nil {
		for _, proxy := range facts.Proxies.Proxies {
			found := Certificate{Owner: "proxy " + string(proxy.ID), Validity: transport.Validity(proxy.Certificate)}
			if adminShared(&proxy) {
				found.address = proxy.Admin
			}
			all = append(all, found)
		}
	}
	forEach(all, func(c *Certificate) {
		if !c.Ends.IsZero() || c.address == "" || g.TLS == nil || g.Dial == nil {
			return
		}
		ctx, cancel := context.WithTimeout(ctx, askTimeout)
		defer cancel()
		if conn, err := g.Dial(ctx, api.HostPort(c.address)); err == nil { // the check of ports reports errors
			c.Validity, err = g.TLS.Inspect(ctx, conn)
			c.IsMissing = err != nil
			_ = conn.Close()
		}
	})
	facts.Certificates = all
}

// checkCertificates: each certificate lasts for 30 more days, or is renewed on schedule.
func checkCertificates(f *Facts, r *report) {
	renews := slices.ContainsFunc(f.measured(), func(m Member) bool { return m.Series["stead_control_renews_certificates"] == 1 })
	var ended, ending, unknown []string
	for _, c := range f.Certificates {
		at := c.Owner + " at " + c.Ends.UTC().Format(time.DateTime) + " UTC"
		switch now := f.Cluster.Time; {
		case c.Ends.IsZero():
			unknown = append(unknown, c.Owner)
		case now.After(c.Ends):
			ended = append(ended, at)
		case c.Ends.Sub(now) < transport.ExpiryNotice && (!renews || c.Static || now.After(c.Overdue)):
			ending = append(ending, at)
		}
	}
	do, fine := "run stead setup apply, or replace the files; see docs/operating/security.md", "certificates last for more than 30 days"
	if renews {
		do, fine = "the process's log says why it does not renew; if the CA ends, replace it; see docs/operating/security.md", "certificates renew themselves"
	}
	if ended != nil {
		r.fail(do, "certificates have expired: %s", joinLimited(ended))
	}
	if ending != nil {
		r.warn(do, "certificates or their CA expire within 30 days: %s", joinLimited(ending))
	}
	switch {
	case len(unknown) == len(f.Certificates):
		fine = "no process shows a certificate"
	case unknown != nil:
		fine += "; not known: " + joinLimited(unknown)
	}
	r.ok("%s", fine)
}
