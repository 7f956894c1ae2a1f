package controlplane

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"hash"
	"io"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm"
)

// Restore replaces the state of the service with a snapshot's, in a new generation. This takes one entry in the log:
// earlier entries no longer have an effect, later ones build on the restored state.
func (p *proposer) Restore(ctx context.Context, actor string, from *fsm.State, force bool) (api.ChangeResponse, error) {
	if err := p.local.Linearize(ctx); err != nil {
		return api.ChangeResponse{}, err
	}
	if problem := p.local.Cluster().CheckRestore(p.local.State(), from, force); problem != nil { // checked first, because the entry is large
		return api.ChangeResponse{}, problem
	}
	command, err := fsm.NewRestore(from, force)
	if err != nil {
		return api.ChangeResponse{}, err
	}
	result, err := p.Propose(ctx, fsm.By(actor), command)
	if err != nil {
		return api.ChangeResponse{}, err
	}
	p.logger.Warn("state restored from a snapshot", "actor", actor, "version", result.Version.String(), "from", from.Version().String())
	return api.ChangeResponse{Change: result.Change, Version: result.Version, Note: result.Note}, nil
}

// ReadSnapshot reads a whole snapshot, verifies it, and returns what it holds.
func ReadSnapshot(source io.Reader) (api.SnapshotInfo, error) {
	read := &snapshotReader{source: source, digest: sha256.New()}
	cluster, err := fsm.DecodeCluster(read)
	if err != nil {
		return api.SnapshotInfo{}, err
	}
	facts := describeSnapshot(cluster.First())
	facts.Bytes, facts.Digest = read.bytes, hex.EncodeToString(read.digest.Sum(nil))
	for _, service := range cluster.Added() {
		facts.Added = append(facts.Added, describeSnapshot(service))
	}
	return facts, nil
}

func describeSnapshot(state *fsm.State) api.SnapshotInfo {
	facts := api.SnapshotInfo{
		Cluster: state.Cluster, Version: state.Version(), Index: state.Index, Level: state.Level, Routes: state.Routes,
		Time: state.Time(), Settings: state.Settings, Nodes: len(state.Nodes.List()), Slots: state.Slots.Count(),
		Recovering: state.Slots.Recovering(), Change: state.History().NewestChange(),
	}
	facts.Settings.HashKey = ""
	facts.Changes = state.Past().ChangeCount()
	for slot := range state.Slots.Count() {
		if config := state.Slots.At(ring.Slot(slot)); config.Primary == ring.NoNode && !config.Recovering() {
			facts.Unassigned++
		}
	}
	return facts
}

// snapshotReader counts the bytes of a snapshot, and hashes those after its first line, which holds the digest.
type snapshotReader struct {
	source io.Reader
	bytes  int64
	digest hash.Hash
	inBody bool // the first line has ended
}

func (r *snapshotReader) Read(p []byte) (int, error) {
	n, err := r.source.Read(p)
	r.bytes += int64(n)
	body := p[:n]
	if !r.inBody {
		_, body, r.inBody = bytes.Cut(body, []byte("\n"))
	}
	_, _ = r.digest.Write(body) // never fails
	return n, err
}
