package perkey

import (
	"fmt"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/hosting/backlog"
	"github.com/stead-io/stead/nodesvc/internal/hosting/network"
	"github.com/stead-io/stead/nodesvc/internal/hosting/network/reach"
	"github.com/stead-io/stead/nodesvc/internal/sidecar/process"
)

const (
	// ownPort is {port} in a network of the program's own.
	ownPort = 80
	// networkLinesMax is how many refused or failed connections a key's log names in a minute.
	networkLinesMax = 10
)

// hasOwnNetwork reports whether the activation's program gets a network of its own.
func (a *activation) hasOwnNetwork() bool { return a.config.OwnNetwork || a.isImage() }

// reach returns to what the activation's program may connect from its own network.
func (a *activation) reach() reach.Rules {
	exceptions, _ := reach.ParseExceptions(a.config.AllowNets) // Validate has checked them
	isConfined := a.config.Confine && !a.isImage()
	return reach.Rules{Exceptions: exceptions, HasPortList: isConfined || len(a.config.AllowPorts) > 0, Ports: a.config.AllowPorts}
}

// giveNetwork gives a program that is about to start a network of its own, if it is to have one. release closes it.
func (a *activation) giveNetwork(p *program, isolation *process.Isolation) (err error) {
	if !a.hasOwnNetwork() {
		return nil
	}
	p.network, err = network.New(network.Config{
		Host: a.keeper.networks, Rules: a.reach(), Sidecar: a.config.LocalPort, DialsAsGateway: a.isImage(), Report: a.noteConnection,
	})
	if err != nil {
		return err
	}
	isolation.Network, p.backlog = p.network, backlog.NewIn(p.network.Socket, p.target.Address)
	return nil
}

// sharesPorts reports whether another process could take the program's port.
func (p *program) sharesPorts() bool { return p.port != 0 && p.network == nil }

// hasOwnPort reports whether the program listens on a port of its own network.
func (p *program) hasOwnPort() bool { return p.port != 0 && p.network != nil }

// noteConnection tells the key's log why a connection was refused or has failed.
func (a *activation) noteConnection(reason error) {
	if a.trial != nil {
		return
	}
	var count int
	a.keeper.recent.change(a.slot, a.key, func(counts *recent) { count = counts.connections.add(time.Minute) })
	if count < networkLinesMax {
		a.note(api.KeyLogNetwork, "%v", reason)
	} else if count == networkLinesMax {
		a.note(api.KeyLogNetwork, "%v; more such lines are left out for up to a minute", reason)
	}
}

// checkNetwork returns an error unless a sandbox can have a network of its own. data is an empty directory.
func (k *Keeper) checkNetwork(data string) error {
	own, err := network.New(network.Config{Host: k.networks, Report: func(error) {}})
	if err != nil {
		return err
	}
	defer own.Close()
	isolation := k.config.isolation(data, 0)
	isolation.Network = own
	if err := k.family.CheckSandbox(isolation); err != nil {
		return fmt.Errorf("cannot give it a network of its own, for which a unit's RestrictNamespaces must include net: %w", err)
	}
	return nil
}
