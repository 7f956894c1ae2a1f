// Package dns serves the DNS zone of the proxies: a query for the service's name returns the addresses of the proxies that are
// alive.
//
// It owns the zone, the responses and the two sockets. It does not decide which
// proxies are alive: it uses the latest roster that the leader sent to every member, and continues with it if there is no leader.
// It is an authoritative server for one small zone, without recursion, zone transfers or updates.
//
// Its invariants: any packet is answered or dropped, with an amount of work that has a fixed limit; a zone never changes after it
// is built; before the first roster no response says that a name does not exist, because resolvers would cache that.
package dns
