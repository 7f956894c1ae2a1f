package dns

import (
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
)

// Mode says which proxies DNS responses contain.
type Mode string

// Modes. ModeHealthy fails open: if fewer than half of the proxies are alive, responses contain all of them, because it is more
// likely that the control plane cannot reach them than that they are down.
const (
	ModeHealthy Mode = "healthy" // those that send beats
	ModeAll     Mode = "all"     // all except those that are draining
)

// Defaults of Settings.
const (
	ZoneDefault = "proxy.stead."
	TTLDefault  = 5 * time.Second
)

const (
	// zoneMax is the maximum length of the zone. It leaves space for the names in it: a DNS name has at most 255 bytes.
	zoneMax = 160
	ttlMax  = 24 * time.Hour
)

// Settings configure DNS. If they differ between members, so do their responses.
type Settings struct {
	// Listen is the host:port for UDP and TCP; empty: no DNS. Port 0 picks one that is free for both.
	Listen string
	// Advertise is the IP address, or a name outside of the zone, at which resolvers reach this member. Empty: it follows from Listen.
	Advertise string
	// Zone is the DNS name of the proxies, with or without the final dot.
	Zone string
	// Mode says which proxies DNS responses contain.
	Mode Mode
	// TTL is how long resolvers may cache a response, in whole seconds, including that a name does not exist. Clients may use a
	// proxy that has failed for this long. One that is stopped should keep serving for twice as long.
	TTL time.Duration
	// Security applies only to the DNS sockets. DNS is never encrypted; it carries no secrets.
	Security transport.Security
}

// NewSettings returns the defaults, without an address to listen on.
func NewSettings() Settings { return Settings{Zone: ZoneDefault, Mode: ModeHealthy, TTL: TTLDefault} }

// Validate returns the first invalid setting.
func (s Settings) Validate() error {
	if err := validateZone(s.Zone); err != nil {
		return err
	}
	if s.Mode != ModeHealthy && s.Mode != ModeAll {
		return fmt.Errorf("the DNS mode must be %s or %s, not %q", ModeHealthy, ModeAll, api.Truncate(string(s.Mode)))
	}
	if s.TTL < 0 || s.TTL > ttlMax || s.TTL%time.Second != 0 {
		return fmt.Errorf("the DNS ttl must be whole seconds from 0 to %v, not %v", ttlMax, s.TTL)
	}
	if _, err := netip.ParseAddr(s.Advertise); s.Advertise != "" && (s.Listen == "" || err != nil && !s.isOutside(s.Advertise)) {
		return fmt.Errorf("--dns-advertise needs --dns-listen, and an IP address or a name outside of the zone, without a port; it is %q", api.Truncate(s.Advertise))
	}
	if s.Listen == "" {
		return nil
	}
	err := s.Security.Check(s.Listen)
	if errors.Is(err, transport.ErrExposed) {
		return fmt.Errorf("cannot listen on %s for DNS: %w; for this port alone it is --insecure-dns", s.Listen, err)
	}
	return err
}

func (s Settings) isOutside(name string) bool {
	return validateZone(name) == nil && !strings.HasSuffix("."+canonical(name), "."+canonical(s.Zone))
}

func validateZone(zone string) error {
	name := strings.TrimSuffix(zone, ".")
	if name == "" || len(name) > zoneMax {
		return fmt.Errorf("the DNS zone has %d bytes; 1 to %d are allowed", len(name), zoneMax)
	}
	for label := range strings.SplitSeq(strings.ToLower(name), ".") {
		if !isHostLabel(strings.TrimPrefix(label, "_")) {
			return fmt.Errorf("the DNS zone %q has the label %q; labels are letters, digits and inner dashes", api.Truncate(zone), api.Truncate(label))
		}
	}
	return nil
}

// Nameserver is a member that answers DNS queries.
type Nameserver struct {
	Name string // of the member
	Host string // an IP address, or a name outside of the zone
}

// Source provides the data for responses.
type Source interface {
	// Roster is the newest list of proxies, nil before the first. RosterChanged returns a channel that is closed when there is a
	// newer one.
	Roster() *api.Roster
	RosterChanged() <-chan struct{}
	// Nameservers lists the members that answer DNS queries, including this one, ordered by name.
	Nameservers() []Nameserver
}

// Config configures a Server.
type Config struct {
	Settings
	Source Source
	// Challenges returns the TXT records of _acme-challenge in the zone. Nil: there are none.
	Challenges func() []string
	Logger     *slog.Logger
}
