//go:build chaos

package chaos

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/internal/archive"
	"github.com/stead-io/stead/internal/keychange"
	"github.com/stead-io/stead/internal/nodecall"
	"github.com/stead-io/stead/internal/slotclient"
)

// rebuiltFleet is the cluster that is rebuilt from the archive.
var rebuiltFleet = Fleet{Members: []string{"cr1"}, Nodes: []string{"nr1", "nr2", "nr3"}}

// checkRebuild rebuilds a second cluster from the archive, and compares each key of the history or the archive with the first cluster's.
func (e *experiment) checkRebuild(ctx context.Context, reader *archive.Reader) (err error) {
	keys := make(map[string]bool)
	for _, key := range e.recorder.Keys() {
		keys[key] = true
	}
	for slot := range reader.Catalog().Lines {
		for key, err := range reader.Keys(ctx, api.Slot(slot)) {
			if err != nil {
				return fmt.Errorf("%w: %w", ErrViolation, err)
			}
			keys[string(key)] = true
		}
	}
	if e.config.Service == ServicePerKey {
		if err := e.awaitExpiry(ctx, keys); err != nil {
			return err
		}
	}
	e.log.Printf("rebuilding a second cluster, and comparing %d keys", len(keys))
	second, err := e.cluster.openSecond()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, second.Close()) }()
	if err := second.awaitReady(ctx, second.fleet.All()...); err != nil {
		return err
	}
	at := e.cluster.bucketLocation()
	output, err := second.runCommand(ctx, "archive", "rebuild", at.URL, "--endpoint", at.Endpoint, "--no-archive", "--yes")
	if err != nil {
		return fmt.Errorf("%w: %w", ErrViolation, err)
	}
	e.log.Print(strings.Join(strings.Fields(string(output)), " "))
	want, err := e.cluster.keyDigests(ctx, keys)
	if err != nil {
		return err
	}
	got, err := second.keyDigests(ctx, keys)
	if err != nil {
		return err
	}
	for key := range keys {
		if got[key] != want[key] {
			return fmt.Errorf("%w: the state of %s has digest %q, and %q in the rebuilt cluster", ErrViolation, key, want[key], got[key])
		}
	}
	e.counts.do(func(t *Tally) { t.Archive.Rebuilt = len(got) })
	return nil
}

// awaitExpiry waits until no key has deleted files, and the archive has that. Their expiry changes a key's digest, at another moment in
// each of the two clusters.
func (e *experiment) awaitExpiry(ctx context.Context, keys map[string]bool) error {
	e.log.Print("waiting until the deleted files have expired")
	nodes, err := e.cluster.slotClient(ctx)
	if err != nil {
		return err
	}
	defer nodes.Close()
	for key := range keys {
		request := slotclient.Request{Method: http.MethodGet, Target: slotclient.KeyTarget(nodecall.KeyDeletedPath, []byte(key))}
		var why error
		err := await(ctx, "the deleted files of "+key+" to expire", func(ctx context.Context) bool {
			var deleted []api.KeptFile
			why = nodes.CallSlot(ctx, nodes.View().Slot([]byte(key)), request, &deleted)
			return why == nil && len(deleted) == 0 || api.CodeOf(why) == api.CodeKeyUnknown
		})
		if err != nil {
			return errors.Join(err, why)
		}
	}
	_, err = e.awaitArchive(ctx)
	return err
}

// openSecond starts an empty cluster of the same service in the same network.
func (l *Cluster) openSecond() (second *Cluster, err error) {
	second = &Cluster{
		config: l.config, log: l.log, counts: l.counts, fleet: rebuiltFleet, network: l.network, processes: map[string]*Process{}, probe: l.probe,
	}
	second.config.Dir = l.path("rebuilt")
	if err := errors.Join(os.RemoveAll(second.path()), os.MkdirAll(second.path("logs"), 0o700)); err != nil {
		return nil, err
	}
	if second.client, err = client.New(client.Config{Members: second.members(), Actor: "chaos"}); err != nil {
		return nil, err
	}
	ctx, stop := context.WithCancel(context.Background())
	second.stop = stop
	if err := second.startServices(ctx); err != nil {
		return nil, errors.Join(err, second.Close())
	}
	for _, name := range second.fleet.All() {
		second.processes[name] = second.supervise(ctx, name, name, second.command(name)...)
		second.processes[name].Start()
	}
	return second, nil
}

// keyDigests returns the digest of the whole state of each key that has some.
func (l *Cluster) keyDigests(ctx context.Context, keys map[string]bool) (map[string]string, error) {
	nodes, err := l.slotClient(ctx)
	if err != nil {
		return nil, err
	}
	defer nodes.Close()
	digests := make(map[string]string)
	for key := range keys {
		var found keychange.Digest
		request := slotclient.Request{Method: http.MethodGet, Target: slotclient.KeyTarget(api.NodeKeysPath+keychange.DigestName, []byte(key))}
		if err := nodes.CallSlot(ctx, nodes.View().Slot([]byte(key)), request, &found); err != nil {
			return nil, fmt.Errorf("cannot read the digest of %s: %w", key, err)
		}
		if found.Digest != "" {
			digests[key] = found.Digest
		}
	}
	return digests, nil
}

func (l *Cluster) slotClient(ctx context.Context) (*slotclient.Client, error) {
	view, err := l.client.Ring(ctx)
	if err != nil {
		return nil, err
	}
	return slotclient.New(slotclient.Config{
		Cluster: l.client, Scheme: "http", Actor: "chaos", Node: func(api.NodeID) *http.Transport { return new(http.Transport) },
	}, view), nil
}
