// Package gate stands between the clients and a service whose slots have state. Every request, upgrade and alarm passes one function,
// passage.run:
//
//	begin ──► hold the slot ──► enter ──► forward ──► settle ──► leave, release the slot
//
// The kinds of state plug in as keepers: SQLite files, memory, hooks. The gate knows none of them. It delays what the service sends in
// one writer, Response, and, after a switch of protocols, in one connection.
//
// Its invariants:
//
//   - No byte of the service reaches a client before every keeper has settled since that byte arrived.
//   - Every request that the service may have received is settled, also if the service breaks off or the client has gone.
//   - A socket, an event stream or a waiting poll does not keep its slot from moving.
//   - The gate remembers no key. It keeps only requests in progress, those for which the service may still write, and excluded keys.
package gate
