package backup

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/durable"
)

// snapshotSizeMax is the maximum size of a snapshot in bytes. It is verified in memory.
const snapshotSizeMax = 256 << 20

// snapshot is the control plane's state.
type snapshot struct {
	content  []byte
	settings api.Settings
}

func (s snapshot) digest() string {
	sum := sha256.Sum256(s.content)
	return hex.EncodeToString(sum[:])
}

// readSnapshot verifies a snapshot, and that keys have the same slots in it as in a backup. Of several services, it returns only the backup's.
// It closes source.
func readSnapshot(source io.ReadCloser, manifest Manifest) (snapshot, error) {
	content, err := io.ReadAll(io.LimitReader(source, snapshotSizeMax))
	if err = errors.Join(err, source.Close()); err != nil {
		return snapshot{}, err
	}
	cluster, err := fsm.DecodeCluster(bytes.NewReader(content))
	if err != nil {
		return snapshot{}, err
	}
	i := slices.IndexFunc(cluster.All(), func(state *fsm.State) bool { return manifest.fits(state.Settings) })
	if i < 0 {
		return snapshot{}, fmt.Errorf("it is of cluster %s, which has another hash key than the backup of cluster %s", cluster.First().Cluster, manifest.Cluster)
	}
	state := cluster.All()[i]
	if len(cluster.Added()) == 0 {
		return snapshot{content, state.Settings}, nil
	}
	var alone bytes.Buffer
	err = state.Encode(&alone)
	return snapshot{alone.Bytes(), state.Settings}, err
}

// saveSnapshot adds the control plane's state to the backup. Without a leader it takes that of any member, because a backup is
// needed most when members are lost.
func (t *backupRun) saveSnapshot(ctx context.Context) error {
	source, err := t.config.Cluster.ServiceSnapshot(ctx)
	if api.CodeOf(err) == api.CodeNoLeader {
		source, err = t.config.Cluster.ServiceSnapshot(client.WithConsistency(ctx, "stale"))
	}
	if err != nil {
		return err
	}
	saved, err := readSnapshot(source, t.manifest)
	if err != nil {
		return fmt.Errorf("cannot save the snapshot: %w", err)
	}
	t.manifest.Snapshot = saved.digest()
	return durable.WriteFile(t.dir.file(snapshotName), saved.content)
}

// snapshot returns the backup's snapshot, or the one in another file if that is not empty.
func (f directory) snapshot(manifest Manifest, other string) (snapshot, error) {
	path := other
	switch {
	case other != "":
	case manifest.Snapshot != "":
		path = f.file(snapshotName)
	default:
		return snapshot{}, &Refusal{
			Reason: "the backup has no snapshot, because an earlier version has made it",
			Next:   "add --snapshot FILE, with any file of stead snapshot save or --snapshot-dir from the lost cluster",
		}
	}
	file, err := os.Open(path)
	if err != nil {
		return snapshot{}, fmt.Errorf("cannot read the snapshot: %w", err)
	}
	found, err := readSnapshot(file, manifest)
	if err == nil && other == "" && found.digest() != manifest.Snapshot {
		err = errors.New("it is not the one in the manifest")
	}
	if err != nil {
		return snapshot{}, fmt.Errorf("cannot use the snapshot %s: %w", path, err)
	}
	return found, nil
}
