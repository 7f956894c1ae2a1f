package setup

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
	"github.com/stead-io/stead/cmd/stead/internal/commands/nodes"
	"github.com/stead-io/stead/internal/archive"
	"github.com/stead-io/stead/internal/archive/bucket"
)

const (
	probeTimeout       = 5 * time.Second
	bucketProbeTimeout = 30 * time.Second
)

// setupProbeCommand is what stead setup apply runs on machines to see whether it can continue. Later versions run it during an
// upgrade, so its arguments must stay.
func setupProbeCommand() *cobra.Command {
	command := &cobra.Command{Use: "probe {member ADDRESS | proxy ADDRESS | node ID | rooms ID | replicas NUMBER | bucket URL}", Hidden: true, Args: cobra.ExactArgs(2)}
	o, location := connection.AddFlags(command), cli.AddBucketFlags(command.Flags())
	command.RunE = o.Run(func(s *connection.Session, args []string) error {
		ctx, cancel := context.WithTimeout(client.WithConsistency(command.Context(), "linearizable"), probeTimeout)
		defer cancel()
		switch what, which := args[0], args[1]; what {
		case "member", "proxy":
			return probeReady(ctx, o, transport.Role(what), which)
		case "node":
			return probeNode(ctx, s.Client, api.NodeID(which))
		case "rooms":
			return probeRooms(ctx, s, api.NodeID(which))
		case "replicas":
			return probeReplicas(ctx, s, which)
		case "bucket":
			return probeBucket(command.Context(), location, which, s.Out.Stdout())
		}
		return exit.Usage("cannot probe %q", args[0])
	})
	return command
}

func probeReady(ctx context.Context, o *connection.Flags, role transport.Role, address string) error {
	loaded, err := o.TLS.Load(slog.New(slog.DiscardHandler))
	if err != nil {
		return err
	}
	status, body, err := connection.GetOnce(ctx, transport.Security{TLS: loaded}, role, address+"/readyz")
	if err == nil && status != http.StatusOK {
		return fmt.Errorf("the %s at %s is not ready: %s", role, address, body)
	}
	return err
}

// probeNode waits for new beats, because a node that was just stopped may still count as up.
func probeNode(ctx context.Context, members *client.Client, id api.NodeID) error {
	for beats := nodes.NewBeatLog(time.Now()); !beats.Alive[id]; time.Sleep(nodes.BeatGap) {
		sent := time.Now()
		node, err := members.Node(ctx, id)
		switch {
		case err != nil:
			return err
		case node.Unhealthy != "":
			return fmt.Errorf("%s cannot serve: %s", id, node.Unhealthy)
		case node.Status != api.NodeUp || node.Stopping:
			return fmt.Errorf("%s is not up", id)
		}
		beats.Record(node, sent, time.Now())
	}
	return nil
}

// probeRooms keeps a node drained for its restart. It prints what the restart should still wait for, or nothing.
func probeRooms(ctx context.Context, s *connection.Session, id api.NodeID) error {
	slots, err := nodes.DrainForRestart(ctx, s, id)
	if err == nil && slots > 0 {
		_, err = fmt.Fprintf(s.Out.Stdout(), "%s still has %s", id, output.Plural(slots, "slot"))
	}
	return err
}

// probeReplicas is like stead nodes wait, but also waits for replicas that were just added.
func probeReplicas(ctx context.Context, s *connection.Session, replicas string) error {
	cluster, err := s.Client.Cluster(ctx)
	if err != nil {
		return err
	}
	if wanted, _ := strconv.Atoi(replicas); max(1, cluster.Copies) < wanted {
		return fmt.Errorf("%s being copied", output.Plural(cluster.Slots[api.SlotMoving], "slot"))
	}
	return nodes.AwaitSafe(s, "", probeTimeout)
}

// probeBucket prints the ids of the archives in a bucket.
func probeBucket(ctx context.Context, f *cli.BucketFlags, url string, out io.Writer) error {
	b, release, err := bucket.Open(api.ArchiveLocation{URL: url, Endpoint: f.Endpoint, Region: f.Region}, f.Secrets.Bucket)
	if err != nil {
		return err
	}
	defer release()
	ctx, cancel := context.WithTimeout(ctx, bucketProbeTimeout)
	defer cancel()
	dirs, err := b.Dirs(ctx)
	for _, dir := range dirs {
		if archive.IsID(dir) {
			fmt.Fprintln(out, dir)
		}
	}
	return err
}
