package program

import (
	"net/netip"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/hosting/backlog"
	"github.com/stead-io/stead/nodesvc/internal/hosting/network"
	"github.com/stead-io/stead/nodesvc/internal/hosting/network/reach"
	"github.com/stead-io/stead/nodesvc/internal/supervision/process"
)

// ownPort is {port} in a network of the program's own.
const ownPort = 80

// hasOwnNetwork reports whether the program gets a network of its own.
func (l *launcher) hasOwnNetwork() bool { return l.host.config.OwnNetwork || l.isImage() }

// reach returns to what the program may connect from its own network.
func (l *launcher) reach() reach.Rules {
	exceptions, _ := reach.ParseExceptions(l.host.config.AllowNets) // Validate has checked them
	isConfined := l.host.config.Confine && !l.isImage()
	return reach.Rules{Exceptions: exceptions, HasPortList: isConfined || len(l.host.config.AllowPorts) > 0, Ports: l.host.config.AllowPorts}
}

// gateway returns the address of the program's own network.
func (l *launcher) gateway() netip.Addr {
	if l.Run.Release.LikeDocker {
		return netip.MustParseAddr(api.LikeDockerGateway)
	}
	return netip.MustParseAddr(api.ImageGateway)
}

// giveNetwork gives a program that is about to start a network of its own, if it is to have one. release closes it.
func (l *launcher) giveNetwork(p *Program, isolation *process.Isolation) (err error) {
	if !l.hasOwnNetwork() {
		return nil
	}
	p.network, err = network.New(network.Config{
		Host: l.host.networks, Rules: l.reach(), Sidecar: l.host.config.LocalPort, DialsAsGateway: l.isImage(), Report: l.Recorder.Connection,
		Address: l.gateway(),
	})
	if err != nil {
		return err
	}
	isolation.Network, p.backlog = p.network, backlog.NewIn(p.network.Socket, p.Target.Address)
	return nil
}

// sharesPorts reports whether another process could take the program's port.
func (p *Program) sharesPorts() bool { return p.port != 0 && p.network == nil }

// hasOwnPort reports whether the program listens on a port of its own network.
func (p *Program) hasOwnPort() bool { return p.port != 0 && p.network != nil }
