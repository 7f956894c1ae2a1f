// Package archiving is a node's side of the archive: it uploads changes, merges them, and gives keys and slots an earlier state. What a
// bucket holds, and how it is read, belongs to internal/archive. Services need not import this package: they set nodesvc.Config.Archive.
//
// An [Agent] attaches to the node in node/archive.go. Each heartbeat carries its report, and each response the control plane's order,
// which names the bucket, the committed catalog and the archiver (agent.go, buckets.go).
//
// Every service in Go compiles this package, and so the S3 client. A service that only sets nodesvc.ArchiveConfig.KeyFile must upload as
// soon as an operator enables an archive in S3, so nodesvc cannot leave that import to the service.
//
// # A write's way to the bucket
//
//  1. The primary wraps the write's record in an envelope with its time, its key and the ids of its requests (guard/origins.go,
//     nodesvc/internal/replication/envelope.go). The record is committed, and the client gets its response without waiting for the archive.
//  2. Every replica keeps the record until a committed catalog has it (nodesvc/internal/replication/archivehold.go).
//  3. At the order's interval, the primary uploads its new records as a bundle (shipping.go, shipper/records.go). It uploads images of keys
//     when a slot begins a line, and when a key's records have outgrown its state (shipper/images.go).
//  4. One node is the archiver (archiver.go). It sorts the bundles by key into runs, and has the control plane commit a catalog
//     (internal/archive/round.go). Package replay folds records that have expired into images.
//  5. The next order names that catalog, and the replicas may trim the record.
//
// # A restore's way back
//
//  1. stead archive restore (cmd/stead/internal/commands/archive) asks a member for a plan (api/client/archiverestore.go). The member passes the
//     request to the key's primary (controlplane/internal/httpapi/archiverestore.go, internal/keychange/restore.go), where restorer.go has its route.
//  2. The primary uploads the slot's last changes, and reads the key's history (restoreplan.go, restorechains.go). Package keypast chooses
//     the point in it. A scratch instance of the service replays the key up to that point (restoreimages.go, package replay).
//  3. The operator confirms the plan, and the command sends it back the same way.
//  4. The primary checks that the key was not erased (erased.go), and looks for writes and attempts since the plan (restoreapply.go).
//  5. It installs the key's alarms, paused, and then its image, as a copy does (nodesvc/internal/keys/keyops/change.go). These are ordinary
//     records, so they reach the replicas and the archive, and a later restore can undo them.
//
// A job restores many keys with steps 2, 4 and 5, from one reading of the archive (restorejob.go, restorereadings.go). In the rollback of a
// release, each key has a moment of its own (rollback.go).
//
// A restore of all keys is such a job, so it survives failovers and the operator's laptop, and does not read the bucket once for each key.
// Its records have the job's number, so --before job:N undoes them. A rebuilt cluster skips 100,000 numbers, which the lost cluster may
// have used. A restore pauses each alarm and not the key, because new alarms would otherwise wait too.
//
// # The rest
//
//   - stead archive rebuild fills the slots of a new cluster: rebuildroutes.go has its requests, rebuildsource.go reads the archive, and
//     rebuildslots.go and rebuildkeys.go write.
//   - Drills compare restored keys with live ones (drills.go, drillnode.go, package drill).
//   - Members have nodes try a bucket, check the archive and delete a former one (probe.go).
//
// The invariants:
//
//   - No write waits for the bucket.
//   - A restore or a rebuild never brings back what was erased.
package archiving
