// Package balance places slots by their load and size.
//
// A [Window] turns the reports of nodes into [Loads]. [Ring.Even] changes rows of wanted replicas until no node has much more than its
// share. The package is pure. It does not decide when to do that, nor which slots and nodes take part: package planner does.
//
// Invariants: a row never gets fewer zones, a slot changes at most once in a round, and a round changes nothing unless a node is further
// above its share than chance explains, or a disk is filling.
package balance
