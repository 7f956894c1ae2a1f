// Package slotstore keeps the state of slots in a Pebble database, on disk or in memory, as a nodesvc.Durable needs it. Its user says
// what a record changes, and what keys and values mean; the package owns everything else: the atomic write of changes with the number
// of the last applied record, views, snapshots, restoring, deletion, disk space, full disks and the check of the layout.
//
// A service embeds a Store, and adds Apply and ApplyAt, which call Update. The invariants:
//
//   - What a record changes and the record's number are stored together, or not at all.
//   - A slot whose restoring was interrupted is empty.
//   - After a failed write or sync every call fails: the kernel may have dropped the pages, so Pebble's memory may no longer match the
//     disk. The process should end.
//
// Store and the types that it returns are interfaces, so that importers cannot reach a type of Pebble. Each package that can reach one, also
// through unexported fields, compiles Pebble's generic code again. So does one into which Open is inlined.
//
// # A damaged blob is mended, or costs one key
//
// After damage, the store reads its blobs before the log opens (blobmend.go). It writes a bad page again if the service's working file has
// a page with the right checksum, or if one bit in at most 64 KiB explains the difference. It writes in place, which also mends the log's
// link to the blob.
//
// Otherwise the slot is partial (partial.go). The engine applies the log again if the log is complete. If not, it applies the committed
// records that the store lacks, and marks the slot as damaged. Only then does the store delete the page's database or directory, because a
// skipped record would change the versions of other keys. A crash in between leaves the slot empty. The slot does not continue by itself
// without the key, since that would hide the loss, and a sound replica may still return.
//
// Working files lose their stamps, durably, when the damage begins. So the next placement compares them, and sets aside those that differ,
// even if they are only outdated. A copy from another node need not be newer, because the slot may have been forced to that node. After
// `stead slots force`, a directory that the store lacks is replicated again, unless it is marked as deleted. A node marks it when it
// applies the deletion, or gets a copy without the key.
//
// Mending has these limits:
//
//   - A working file cannot mend a page that was patched since.
//   - A damaged table costs its slots, and a damaged log costs the writes that the store has not synced.
//   - In one of 130,000 damaged pages of 4 KiB, the store mistakes other damage for one flipped bit. A comparison of the replicas or an
//     audit finds that.
//   - A deletion that the damaged node has not applied is lost like any other write.
package slotstore
