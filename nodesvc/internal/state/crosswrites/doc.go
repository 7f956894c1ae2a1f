// Package crosswrites decides which requests fail when a write to a key is not replicated. One service has the files of all keys, and
// Linux does not say which request has made a write. The keepers of SQLite and of files both follow this rule:
//
//	Every request that was in the service at a write may have made it. Its response waits for the write, and fails without it.
//
// The keepers do the waiting. This package has the failures, and their exceptions. A service may write a key in that key's requests, and
// in background tasks. If such a write fails, because its tenant is over a limit or its slot has just moved, the other tenants must be
// served. So a write fails no request of another key if one of these facts explains it:
//
//   - The key has a request in the service.
//   - The service was at work on the key within the last minute: it has written the key while it had no request at all, or it has not
//     responded to an unsafe request for the key.
//   - The service has background tasks, the file is one that they find in their directory, and requests of several keys would fail.
//     A busy node always has requests, so it never gets the proof of the second case.
//
// Nothing else explains a write. In particular, a sign-up fails if its database does not reach the key's node, and so does a request that
// writes to a key whose files this node does not have. The requests beside them fail too, and the gate repeats the safe ones.
//
// A request's write to a second key looks like the key's own if one of these facts holds. If that write is then not replicated, the request
// still succeeds. Only the service could tell the two cases apart.
package crosswrites
