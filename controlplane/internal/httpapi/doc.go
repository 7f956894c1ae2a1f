// Package httpapi serves the control API: it routes and decodes requests, forwards them to the leader, and sends ring and
// slot changes to the clients that wait for them.
//
// It owns everything about HTTP. It reads and changes the replicated state through a Control, which package controlplane
// implements. Server gets each request to the right member, and a group of routes handles it: routes.go lists the groups.
// Each service has a Server of its own; dispatch.go chooses among them.
// Its invariant: each ring version is encoded once per encoding, however many clients wait for it.
package httpapi
