package connection

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/internal/reach"
	"github.com/stead-io/stead/internal/slotclient"
	"github.com/stead-io/stead/internal/terminal"
)

// silentPeers tells the operator, once for each, of the members and nodes that do not respond to a command.
type silentPeers struct {
	monitor *reach.Monitor
	stderr  io.Writer
	told    sync.Map
}

func newSilentPeers(stderr io.Writer) *silentPeers {
	p := &silentPeers{stderr: stderr}
	p.monitor = reach.NewMonitor(func(peer string, reason error) { p.tell("cannot reach "+peer, reason) })
	return p
}

func (p *silentPeers) tell(what string, reason any) {
	if _, wasTold := p.told.LoadOrStore(what, true); wasTold {
		return
	}
	if width, _ := terminal.Size(p.stderr); width > 0 {
		fmt.Fprint(terminal.Raw(p.stderr), "\r\x1b[K") // a output.ProgressLine may be there
	}
	fmt.Fprintf(p.stderr, "%s: %v; the command goes on\n", what, reason)
}

// watchMembers returns a client.Config.Send for the client of a configuration.
func (p *silentPeers) watchMembers(config client.Config) sendFunc {
	return func(via http.RoundTripper, r *http.Request) (*http.Response, error) {
		address := r.URL.Host
		end := p.monitor.Begin("the control plane at "+address, func(ctx context.Context) error { return p.pingMember(ctx, config, address) })
		response, err := via.RoundTrip(r)
		if err != nil {
			end()
		} else {
			response.Body = reach.OnClose(response.Body, end)
		}
		return response, err
	}
}

// pingMember lists the nodes. That needs the leader, as most requests do, and shows which nodes the leader waits for.
func (p *silentPeers) pingMember(ctx context.Context, config client.Config, address string) error {
	config.Members = []string{address}
	member, err := client.New(config)
	if err != nil {
		return err
	}
	defer member.Close()
	list, err := member.Nodes(ctx)
	for _, node := range list.Nodes {
		if node.Unreached != "" {
			p.tell("the leader cannot reach "+slotclient.PeerName(node.ID, node.Address), node.Unreached)
		}
	}
	if errors.Is(err, client.ErrUnreachable) || api.CodeOf(err) == api.CodeNoLeader {
		return errors.Unwrap(err) // without the ping's purpose
	}
	return nil
}
