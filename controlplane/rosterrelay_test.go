package controlplane

import (
	"context"
	"net"
	"slices"
	"sync"
	"testing"

	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/testkit/authority"
	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

// firewall closes the connections that one member opens to some addresses.
type firewall struct {
	mu      sync.Mutex
	conns   []net.Conn
	blocked []string
}

func (f *firewall) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.conns = append(f.conns, conn)
	f.closeBlocked()
	return conn, nil
}

func (f *firewall) block(addresses ...string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.blocked = addresses
	f.closeBlocked()
}

func (f *firewall) closeBlocked() {
	for _, conn := range f.conns {
		if slices.Contains(f.blocked, conn.RemoteAddr().String()) {
			_ = conn.Close()
		}
	}
}

// TestRosterThroughAnotherMember: a member that cannot reach the leader still learns that a proxy has ended.
func TestRosterThroughAnotherMember(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	issue := authority.New(t).Security
	firewalls := make(map[string]*firewall)
	c := &cluster{t: t, dir: t.TempDir()}
	c.edit = func(config *Config) {
		firewalls[config.Name] = new(firewall)
		config.Security = issue(transport.RoleMember, config.Name)
		config.Security.Dialer = firewalls[config.Name]
	}
	c.open()
	stop := c.beatProxies(1)
	c.awaitRoster("p1=up ")

	leader, apart := c.leading(), c.follower()
	firewalls[apart.config.Name].block(leader.APIAddr())
	stop()
	wait.For(t, "the member to drop the proxy", func() bool { return statuses(apart) == "p1=down " })
}
