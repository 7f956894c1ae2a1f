//go:build e2e

package e2e

import (
	"context"
	"errors"
	"flag"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/testkit/authority"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

var (
	renewalLife = flag.Duration("renewal-life", 16*time.Second, "life of the certificates in TestRenewal")
	renewalTime = flag.Duration("renewal-time", 0, "how long TestRenewal stops one member after another; by default it stops one")
)

// TestRenewal: no request fails while short certificates renew themselves, and members are off for longer than those last. The
// machine c4 was removed, and does not renew. At the end the whole cluster is off for that long, and comes back.
func TestRenewal(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := cluster.Start(t, cluster.Options{
		Members: 4, Nodes: 2, Proxies: 1, TLS: true, CertificateLife: *renewalLife, State: api.StateManaged, Replicas: 2,
		ControlArgs: append([]string{"--slots", "256"}, planAtOnce...),
	})
	removed := []*cluster.Process{c.Members[3]}
	for _, role := range []transport.Role{transport.RoleNode, transport.RoleProxy} {
		args := []string{string(role), "--id", "c4", "--listen", cluster.FreeAddress(t), "--data-dir", c.Dir(string(role)), "--control", strings.Join(c.APIs, ",")}
		if role == transport.RoleProxy {
			args = append(args, "--admin-listen", cluster.FreeAddress(t))
		}
		removed = append(removed, cluster.Run(t, string(role)+" c4", cluster.Binary(t), append(args, c.TLSArgs(role, "c4")...)...))
	}
	wait.NoError(t, func() error { _, err := c.Client.Node(t.Context(), "c4"); return err })
	c.Settle()
	stopLoad := startRenewalLoad(t, c)
	checkWhoRenews(t, c)

	removed[0].Stop() // it does not learn of its removal
	c.Members, c.APIs = c.Members[:3], c.APIs[:3]
	stead(t, c, "members", "remove", "c4")
	stead(t, c, "nodes", "drain", "c4")
	c.Settle()
	stead(t, c, "nodes", "remove", "c4")
	removed[1].StopOrKill()
	for i, began := 0, time.Now(); i == 0 || time.Since(began) < *renewalTime; i++ {
		member := c.Members[i%len(c.Members)]
		member.Stop()
		awaitLife()
		if i == 0 {
			awaitFinding(t, c, `fail +tls +certificates have expired: proxy c4 at [^,]*UTC \(.*`)
		}
		member.Start()
		c.AwaitMembers()
	}
	removed[2].Kill()
	for _, process := range removed {
		process.Start()
		wait.For(t, "the refusal of "+process.Name, func() bool {
			return regexp.MustCompile("has expired; .*" + transport.ErrNotRenewable.Error()).MatchString(process.Output())
		})
	}
	stopLoad()

	all := slices.Concat(c.Proxies, c.Nodes, c.Members)
	for _, process := range slices.Concat(removed, all) {
		process.Kill()
	}
	if err := os.WriteFile(filepath.Join(c.Dir("n1"), transport.RenewedName), []byte("damaged"), 0o600); err != nil {
		t.Fatal(err)
	}
	awaitLife()
	for _, process := range all {
		process.Start()
	}
	c.Settle()
	if got := must(t, "GET", kvURL(c.ProxyAddrs[0], keyNumber(0)), nil); got.status != http.StatusOK {
		t.Errorf("after the whole cluster was off: %d %s", got.status, got.body)
	}
	awaitFinding(t, c, "ok +tls +certificates renew themselves")
}

func awaitFinding(t *testing.T, c *cluster.Cluster, line string) {
	t.Helper()
	wait.NoError(t, func() error {
		if report, _ := steadTry(t, c, "doctor"); !regexp.MustCompile("(?m)^" + line + "$").MatchString(report) {
			return errors.New("the doctor lacks " + line + ":\n" + report)
		}
		return nil
	})
}

// awaitLife returns when all certificates that exist now have expired.
func awaitLife() { pause(*renewalLife) }

// startRenewalLoad writes keys. Open connections outlive certificates, so it also makes new ones.
func startRenewalLoad(t *testing.T, c *cluster.Cluster) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	reader, addresses := c.Security(transport.RoleReader, "bob"), map[string]transport.Role{
		c.NodeAddrs[0]: transport.RoleNode, c.NodeAddrs[1]: transport.RoleNode, c.AdminAddrs[0]: transport.RoleProxy,
	}
	var running sync.WaitGroup
	running.Go(func() {
		i := 0
		for ; ctx.Err() == nil && !t.Failed(); i++ {
			if got, err := try(context.WithoutCancel(ctx), "PUT", kvURL(c.ProxyAddrs[0], keyNumber(i%100)), keyNumber(i)); err != nil || got.status/100 != 2 {
				t.Errorf("request %d: %d %s %v", i, got.status, got.body, err)
			}
			for address, role := range addresses {
				if i%20 != 0 {
					break
				}
				if conn, err := reader.Dial(ctx, address, transport.Identity{Role: role}); err == nil {
					_ = conn.Close()
				} else if ctx.Err() == nil && !errors.Is(err, context.DeadlineExceeded) {
					t.Errorf("a new connection to %s %s: %v", role, address, err)
				}
			}
			pause(50 * time.Millisecond)
		}
		t.Logf("%d requests", i)
	})
	stop = func() { cancel(); running.Wait() }
	t.Cleanup(stop)
	return stop
}

// checkWhoRenews asks for the renewal of certificates that have expired a second ago.
func checkWhoRenews(t *testing.T, c *cluster.Cluster) {
	f := func(role transport.Role, name string, want error) {
		t.Helper()
		files := c.Reissue(role, name, t.TempDir())
		authority.Redate(t, c.PKI(), files, time.Now().Add(-time.Hour-time.Second), time.Hour)
		if err := transport.RenewFiles(t.Context(), files, c.APIs); !errors.Is(err, want) {
			t.Errorf("%s %s: %v, want %v", role, name, err, want)
		}
		leaf := pair(t, files).Leaf
		if time.Now().Before(leaf.NotAfter) != (want == nil) || leaf.NotAfter.Sub(leaf.NotBefore) != time.Hour || len(leaf.IPAddresses) != 1 {
			t.Errorf("%s %s lasts from %v to %v, for %v", role, name, leaf.NotBefore, leaf.NotAfter, leaf.IPAddresses)
		}
		if err := transport.RenewFiles(t.Context(), files, nil); want == nil && err != nil {
			t.Errorf("%s %s, before half of its life: %v", role, name, err)
		}
	}
	f(transport.RoleOperator, "root@n1", nil)
	f(transport.RoleProxy, "n1", nil)
	f(transport.RoleOperator, "root@n9", transport.ErrNotRenewable)
	f(transport.RoleOperator, "n1", transport.ErrNotRenewable)
	f(transport.RoleReader, "root@n1", transport.ErrNotRenewable)
	f(transport.RoleClient, "n1", transport.ErrNotRenewable)
	f(transport.RoleNode, "c1", transport.ErrNotRenewable)
	f(transport.RoleMember, "n1", transport.ErrNotRenewable)
}
