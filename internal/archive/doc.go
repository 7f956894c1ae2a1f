// Package archive keeps the history of all keys in a bucket, and reads any moment of it.
//
// It owns what is stored, and how: nodes upload bundles (bundle.go), one archiver sorts them by key into runs (table.go) and commits a
// catalog (catalog.go), and a Reader finds the image and the records that make up a key at a moment. It does not know what images and
// records mean, nor when a node uploads them.
//
// Package bucket reaches the storage, and package record has what replication hands to the archive. Packages archiveprobe and archivefill
// have the messages with which members and the command ask nodes to try a bucket, or to rebuild a cluster from it. The node's side is
// nodesvc/internal/archiving.
//
// Below the archive's ID, a bucket has:
//
//	in/TIME-PROCESS               bundles that the archiver has yet to merge
//	data/TERM-RANDOM              the files and manifests of runs, snapshots of the control plane, and what waits for a missing bundle
//	catalog/NUMBER-TERM-RANDOM    catalogs, each with a copy
//
// The invariants:
//
//   - Objects never change. Each is encrypted, and bound to its name.
//   - A record is part of a line only if its digest continues that line. So a reader knows of every gap and fork.
//   - An object is deleted only after the control plane has committed a catalog that does not need it. So sweep.go must know each kind
//     of object in data.
package archive
