package client

import (
	"context"
	"io"

	"github.com/stead-io/stead/api"
)

// EnableArchive has each node try the bucket, and then begins an archive or changes its settings. It does not wait for the uploads: ask
// ArchiveStatus until the archive is complete.
func (c *Client) EnableArchive(ctx context.Context, asked api.ArchiveEnable) (api.ArchiveEnabled, error) {
	action := "enable the archive"
	if asked.KeyID != "" {
		action = "rotate the archive's key"
	}
	return callWithProgress[api.ArchiveEnabled](ctx, c, post(action, "/v1/archive/enable", asked), nil)
}

// DisableArchive ends the uploads. The archive stays in the bucket, as a former one.
func (c *Client) DisableArchive(ctx context.Context) (api.ChangeResponse, error) {
	return call[api.ChangeResponse](ctx, c, post("disable the archive", "/v1/archive/disable", nil))
}

// DropArchive deletes a former archive, however long that takes. After an error, a repetition deletes the rest.
func (c *Client) DropArchive(ctx context.Context, asked api.ArchiveDrop) (api.ArchiveDropped, error) {
	return callWithProgress[api.ArchiveDropped](ctx, c, post("drop the archive", "/v1/archive/drop", asked), nil)
}

// ArchiveStatus returns how the archive is doing, also if there is none.
func (c *Client) ArchiveStatus(ctx context.Context) (api.ArchiveStatus, error) {
	return call[api.ArchiveStatus](ctx, c, get("read the status of the archive", "/v1/archive", nil))
}

// CheckArchive has a node look whether the bucket still has the archive, and will keep it.
func (c *Client) CheckArchive(ctx context.Context) (api.ArchiveCheck, error) {
	req := post("check the archive", "/v1/archive/check", nil)
	req.once = true
	return callWithProgress[api.ArchiveCheck](ctx, c, req, nil)
}

// RecordBackup tells the cluster that a backup of all slots has just been completed.
func (c *Client) RecordBackup(ctx context.Context) error {
	_, err := call[api.ChangeResponse](ctx, c, post("record the backup", "/v1/backups", nil))
	return err
}

// BeginArchiveTerm gives the node that was ordered to be the archiver the right to commit catalogs.
func (c *Client) BeginArchiveTerm(ctx context.Context, id api.NodeID, archive string) (api.ArchiveTerm, error) {
	return call[api.ArchiveTerm](ctx, c, post("begin a term", nodePath(id)+"/archive/term", api.ArchiveTermRequest{Archive: archive}))
}

// CommitArchive makes a catalog the current one. A refusal has the code conflict.
func (c *Client) CommitArchive(ctx context.Context, id api.NodeID, commit api.ArchiveCommit) error {
	_, err := call[api.ChangeResponse](ctx, c, post("commit the catalog", nodePath(id)+"/archive/commit", commit))
	return err
}

// ArchiveSnapshot returns a snapshot of the control plane that has only what a rebuild needs.
func (c *Client) ArchiveSnapshot(ctx context.Context, id api.NodeID) ([]byte, error) {
	req := get("get a snapshot", nodePath(id)+"/archive/snapshot", nil)
	req.accept = api.TypeSnapshot
	ctx, cancel := context.WithTimeout(ctx, snapshotTimeout)
	defer cancel()
	response, err := c.stream(ctx, req, nil)
	if err != nil {
		return nil, wrap(req.aim, err)
	}
	defer response.Body.Close()
	snapshot, err := io.ReadAll(response.Body)
	return snapshot, wrap(req.aim, err)
}
