package dataplane

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/netip"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/dataplane/internal/admin"
	"github.com/stead-io/stead/dataplane/internal/floating"
	"github.com/stead-io/stead/dataplane/internal/floating/command"
	"github.com/stead-io/stead/dataplane/internal/floating/netif"
)

// floatingReleaseTimeout limits how long a stopping proxy waits for the control plane to hear that it has released its addresses.
const floatingReleaseTimeout = time.Second

// floatingAddresses are the proxy's floating addresses. All methods do nothing if it is nil.
type floatingAddresses struct {
	config *Config
	device *netif.Interface
	keeper *floating.Keeper
	http   *http.Client     // for other proxies
	tell   *command.Command // nil: there is no program

	mu      sync.Mutex
	telling map[netip.Addr]context.CancelFunc // ends the program that runs for an address
	running sync.WaitGroup
}

// validateFloating returns an error if the settings of floating addresses contradict each other.
func (c *Config) validateFloating() error {
	switch {
	case len(c.FloatingAddresses) == 0 && c.FloatingInterface+c.FloatingCommand != "":
		return errors.New("there is no floating address (--vip) for the interface or the command")
	case len(c.FloatingAddresses) == 0:
		return nil
	case c.FloatingInterface == "":
		return errors.New("floating addresses need a network interface (--vip-interface)")
	case len(c.FloatingAddresses) > api.FloatingAddressesMax:
		return fmt.Errorf("there are %d floating addresses, more than %d", len(c.FloatingAddresses), api.FloatingAddressesMax)
	}
	seen := make(map[netip.Addr]bool)
	for _, address := range c.FloatingAddresses {
		if err := netif.CheckAddress(address); err != nil {
			return err
		}
		if seen[address.Addr()] {
			return fmt.Errorf("the floating address %v is given more than once", address.Addr())
		}
		seen[address.Addr()] = true
	}
	return nil
}

// openFloating opens the interface. It returns nil if there are no floating addresses.
func openFloating(config *Config) (*floatingAddresses, error) {
	if len(config.FloatingAddresses) == 0 {
		return nil, nil
	}
	device, err := netif.Open(config.FloatingInterface)
	if err != nil {
		return nil, err
	}
	f := &floatingAddresses{
		config: config, device: device, telling: make(map[netip.Addr]context.CancelFunc),
		http: &http.Client{Transport: config.Security.Transport(transport.Identity{Role: transport.RoleProxy})},
	}
	if config.FloatingCommand != "" {
		if f.tell, err = command.New(config.FloatingCommand, logger(config)); err != nil {
			return nil, errors.Join(err, device.Close())
		}
	}
	return f, nil
}

func logger(config *Config) *slog.Logger {
	if config.Logger != nil {
		return config.Logger
	}
	return slog.New(slog.DiscardHandler)
}

// start begins to ask for the addresses.
func (f *floatingAddresses) start(p *Proxy) {
	if f == nil {
		return
	}
	for _, warning := range floatingWarnings(p.ports.Address, p.ports.AdminAddress) {
		p.logger.Warn(warning, "address", p.ports.Address, "admin", p.ports.AdminAddress)
	}
	f.keeper = floating.New(floating.Config{
		ID: f.config.ID, Admin: p.ports.AdminAdvertised(), Addresses: f.config.FloatingAddresses, Interface: f.device,
		Members: client.SavedMembers(f.config.DataDir, f.config.Control), Connect: f.connect, Ask: f.ask, Logger: p.logger,
		Ready: func() bool {
			return p.dispatcher.Lack() == nil && !p.leaving.Load() && !p.first.links.YieldsFloating()
		},
		Moved: func(address netip.Addr, held bool) {
			if held {
				p.metrics.floatingGained.Add(1)
			}
			f.moved(address, held)
		},
	})
}

// floatingWarnings says what is wrong with the ports of a proxy that has floating addresses.
func floatingWarnings(clients, admin string) (warnings []string) {
	host := func(address string) netip.Addr {
		port, _ := netip.ParseAddrPort(address) // of a listener
		return port.Addr()
	}
	if !host(clients).IsUnspecified() {
		warnings = append(warnings, "the proxy does not listen at its floating addresses: use --listen 0.0.0.0:8080, or [::]:8080 for IPv6 too, and --advertise")
	}
	if host(admin).IsLoopback() {
		warnings = append(warnings, "other proxies cannot reach the admin port, so this one loses its floating addresses when the control plane is away: use --admin-listen")
	}
	return warnings
}

// connect returns a client of one member of the control plane.
func (f *floatingAddresses) connect(address string) (floating.Member, error) {
	return client.New(client.Config{Members: []string{address}, Security: f.config.Security, Token: f.config.Token, FailFast: true})
}

// ask asks another proxy whether this one may keep an address.
func (f *floatingAddresses) ask(ctx context.Context, other, address string) bool {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, admin.ConsentURL(f.config.Security.Scheme(), other, address), nil)
	if err != nil {
		return false
	}
	response, err := f.http.Do(request)
	if err != nil {
		return false
	}
	defer response.Body.Close()
	var said admin.Consent
	err = json.NewDecoder(io.LimitReader(response.Body, 1<<10)).Decode(&said)
	return err == nil && response.StatusCode == http.StatusOK && said.Consent
}

// consent reports whether another proxy may keep an address.
func (f *floatingAddresses) consent(address string) bool {
	return f == nil || f.keeper.Consent(address)
}

// moved runs the program, and ends one that still runs for what has happened before.
func (f *floatingAddresses) moved(address netip.Addr, held bool) {
	if f.tell == nil {
		return
	}
	event := command.Lost
	if held {
		event = command.Gained
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if end := f.telling[address]; end != nil {
		end()
	}
	ctx, end := context.WithCancel(context.Background())
	f.telling[address] = end
	f.running.Go(func() { _ = f.tell.Run(ctx, event, address, f.config.FloatingInterface) }) // it logs its errors
}

// report adds the addresses to a beat: those that the proxy has, and the others.
func (f *floatingAddresses) report(beat *api.ProxyBeat) {
	if f == nil {
		return
	}
	for _, address := range f.keeper.Status() {
		if address.Held {
			beat.FloatingAddresses = append(beat.FloatingAddresses, address.Address)
			continue
		}
		standby := api.StandbyAddress{Address: address.Address}
		switch {
		case address.Fault != nil:
			standby.Fault = address.Fault.Error()
		case beat.Version == (api.Version{}):
			standby.Fault = "the proxy has no ring yet"
		}
		beat.FloatingStandby = append(beat.FloatingStandby, standby)
	}
}

// close gives the addresses to other proxies.
func (f *floatingAddresses) close(ctx context.Context) {
	if f == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, floatingReleaseTimeout)
	defer cancel()
	f.keeper.Close(ctx)
	f.end(ctx)
}

// leave leaves the addresses to the process that replaces this one.
func (f *floatingAddresses) leave() {
	if f == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), floatingReleaseTimeout)
	defer cancel()
	f.keeper.Leave(ctx)
	f.end(ctx)
}

// end waits for the programs, and closes the interface.
func (f *floatingAddresses) end(ctx context.Context) {
	defer context.AfterFunc(ctx, func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		for _, end := range f.telling {
			end()
		}
	})()
	f.running.Wait()
	f.http.CloseIdleConnections()
	_ = f.device.Close()
}
