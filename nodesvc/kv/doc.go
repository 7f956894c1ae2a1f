// Package kv is Stead's reference service: a key-value store over HTTP, on disk or in memory.
//
//	config := kv.NewConfig()
//	config.Node.ID, config.Node.Control, config.Node.DataDir = "n1", []string{"127.0.0.1:7400"}, "/var/lib/stead/n1"
//	server, err := kv.Open(config)
//	if err != nil {
//		return err
//	}
//	defer server.Close(context.Background())
//	<-ctx.Done()
//
// The server has these paths:
//
//	PUT    /kv/{name}    stores the body; 201 if the entry is new, 204 if it was replaced
//	GET    /kv/{name}    returns the value, with its Content-Type and ETag; HEAD likewise
//	DELETE /kv/{name}    204, or 404 if there is no entry
//	GET    /v1/slots     the slots of which this node is primary, with their epochs
//	GET    /livez /readyz /metrics
//
// Only the entries can be reached through a proxy.
//
// Two byte strings identify an entry: the sharding key, which the proxy has found in the request, and the name, which is the path
// segment after /kv/, percent-decoded once. So requests with the same path and different sharding keys are about different entries.
//
// Every write gives the entry a new strong ETag, also if the value is the same. No other write on any node ever gets the same one.
// If-Match and If-None-Match work as in RFC 9110, section 13. They are checked together with the write: of several writers with the
// same condition, at most one succeeds.
//
// A write with an Idempotency-Key is carried out once. If it is repeated with the same sharding key, it gets the first result again,
// for a day, unless the slot has had 10,000 other such writes since.
//
// A deleted value frees its disk space within half a minute, and its space in the replication log within minutes. A limit of bytes slows the
// writes of a key with thousands of entries, because the node adds up their sizes each time. The list of stead keys may lack the time of the
// last write for a key with values above 16 KiB, or with entries that an earlier version of Stead has written.
//
// The package owns entries and how they are stored. Package nodesvc owns membership, ownership and replication. The primary decides
// the outcome of a write while the write's key is locked, and puts it into the record, together with the new ETag. So all replicas
// reach the same state, and write the same snapshot. The invariants:
//
//   - A write is acknowledged only when it is on the disk of every replica in sync.
//   - No client reads a write that a crash could undo.
//   - In mode none, a slot begins empty whenever it comes from another node. So no client reads what that node has overwritten or erased.
//   - A request whose body is incomplete stores nothing.
//   - A copy of a sharding key takes effect as a whole.
//   - After a storage error nothing is served.
package kv
