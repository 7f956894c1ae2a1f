package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/commands/nodes"
	"github.com/stead-io/stead/cmd/stead/internal/kubernetes"
	"github.com/stead-io/stead/internal/pace"
)

const (
	// restartWaitMax is how long a pod waits at most until its node can be stopped without risk. After --replace-after, other nodes
	// have begun to copy what a lost one had.
	restartWaitMax = 15 * time.Minute
	repeatDelay    = time.Second
	// removalDelay is how long a node without slots still redirects requests, until all proxies have the new ring.
	removalDelay = time.Second
)

// containerLog is the log of the container in which a hook runs. Kubernetes shows the hook's own output only if it fails.
const containerLog = "/proc/1/fd/2"

func stopNodeCommand() *cobra.Command {
	stop := nodeStop{}
	command := &cobra.Command{
		Use:   "stop-node",
		Short: "Prepare the node of this pod for its end",
		Long: `Prepare the node of this pod for its end. If the StatefulSet keeps the pod, wait until the node can be restarted without
risk, like stead nodes wait, and drain a node of rooms until it has restarted. Otherwise move all slots to other nodes, and
remove the node from the cluster.`,
		Args: cobra.NoArgs,
	}
	o := connection.AddFlags(command)
	command.RunE = func(command *cobra.Command, args []string) error {
		if log, err := os.OpenFile(containerLog, os.O_WRONLY, 0); err == nil {
			defer log.Close()
			command.SetErr(log)
		}
		cluster, err := kubernetes.OpenInPod()
		if err != nil {
			return err
		}
		defer cluster.Close()
		stop.sets = cluster
		return o.Run(func(s *connection.Session, _ []string) error {
			stop.session = s
			return stop.run(s.Context())
		})(command, args)
	}
	flags := command.Flags()
	flags.StringVar((*string)(&stop.id), "id", "", "id of the node, which is the name of the pod")
	flags.StringVar(&stop.set, "stateful-set", "", "`name` of the pod's StatefulSet")
	flags.DurationVar(&stop.timeout, "timeout", time.Hour, "how long it may take to move the slots")
	return command
}

// statefulSets is the part of the Kubernetes API that tells whether a pod comes back.
type statefulSets interface {
	StatefulSet(ctx context.Context, name string) (kubernetes.StatefulSet, error)
}

// nodeStop prepares a node for the end of its pod.
type nodeStop struct {
	session *connection.Session
	sets    statefulSets
	id      api.NodeID
	set     string
	timeout time.Duration
}

func (n *nodeStop) run(ctx context.Context) error {
	number, err := podNumber(string(n.id))
	if err != nil {
		return err
	}
	set, err := n.sets.StatefulSet(ctx, n.set)
	switch {
	case errors.Is(err, kubernetes.ErrNotFound), err == nil && (set.Metadata.DeletionTimestamp != nil || set.Spec.Replicas == 0):
		n.session.Out.Say("%s: all nodes stop", n.id)
		return nil
	case err != nil:
		n.session.Out.Say("%s: stopping as for a restart: %v", n.id, err)
		return n.awaitRestart(ctx)
	case set.Spec.Replicas == 1 && number == 0: // no other node could take over, however long it waits
		return nil
	case number < set.Spec.Replicas:
		return n.awaitRestart(ctx)
	}
	return n.leave(ctx)
}

// podNumber returns the number of a StatefulSet's pod, which is the end of its name.
func podNumber(pod string) (int, error) {
	number, err := strconv.Atoi(pod[strings.LastIndexByte(pod, '-')+1:])
	if err != nil {
		return 0, exit.Usage("--id %q is not the name of a pod of a StatefulSet", pod)
	}
	return number, nil
}

// awaitRestart waits until the node can stop without risk. A node that is down does not wait: others wait for it. One that is
// suspect does: it still serves its slots, and may only have missed heartbeats while a member restarted.
func (n *nodeStop) awaitRestart(ctx context.Context) error {
	known, err := n.session.Client.Node(ctx, n.id)
	if api.CodeOf(err) == api.CodeNodeUnknown || err == nil && known.Status == api.NodeDown {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, n.timeout)
	defer cancel()
	unsafe := nodes.AwaitSafe(n.session, "", min(restartWaitMax, n.timeout))
	if err == nil && known.Kind() != api.KindRooms {
		return unsafe
	}
	return errors.Join(unsafe, n.awaitRooms(ctx)) // the pod ends in any case
}

// awaitRooms keeps a node of rooms drained until it has no slots, or the time is over.
func (n *nodeStop) awaitRooms(ctx context.Context) error {
	for isTold := false; ; isTold = true {
		slots, err := untilDecided(ctx, func() (int, error) { return nodes.DrainForRestart(ctx, n.session, n.id) })
		switch {
		case ctx.Err() != nil:
			n.session.Out.Say("%s is not drained after %v: the restart ends its remaining rooms", n.id, n.timeout)
			return nil
		case err != nil:
			return fmt.Errorf("cannot drain %s: %w", n.id, err)
		case slots == 0:
			return nil
		case !isTold:
			n.session.Out.Say("%s restarts when its rooms have ended, or after %v", n.id, n.timeout)
		}
		_ = pace.Sleep(ctx, repeatDelay) // the next round notices the end of the time
	}
}

// leave moves all slots to other nodes, and removes the node from the cluster. The process then finishes its requests and exits.
func (n *nodeStop) leave(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, n.timeout)
	defer cancel()
	n.session.Command.SetContext(ctx)
	n.session.Out.Say("%s does not come back: moving its slots to other nodes", n.id)
	changed, err := untilDecided(ctx, func() (api.ChangeResponse, error) { return n.session.Client.Drain(ctx, n.id) })
	if api.CodeOf(err) == api.CodeNodeUnknown {
		return nil
	}
	if err != nil {
		return fmt.Errorf("cannot drain %s: %w", n.id, err)
	}
	if err := nodes.AwaitDrained(n.session, n.id, changed, api.SessionsQuietDefault); err != nil {
		return err
	}
	time.Sleep(removalDelay)
	_, err = untilDecided(ctx, func() (api.ChangeResponse, error) { return n.session.Client.Remove(ctx, n.id, false) })
	if err != nil && api.CodeOf(err) != api.CodeNodeUnknown {
		return fmt.Errorf("cannot remove %s: %w", n.id, err)
	}
	n.session.Out.Say("removed %s from the cluster", n.id)
	return nil
}

// untilDecided sends a request that can be repeated until the control plane has decided on it, also after an election.
func untilDecided[T any](ctx context.Context, send func() (T, error)) (T, error) {
	for {
		response, err := send()
		if err == nil || !connection.IsTemporary(err) && api.CodeOf(err) != api.CodeAmbiguous {
			return response, err
		}
		select {
		case <-ctx.Done():
			return response, err
		case <-time.After(repeatDelay):
		}
	}
}
