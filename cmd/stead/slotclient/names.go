// Package slotclient has the names of the client with which commands, members and nodes send requests to the nodes that serve slots.
package slotclient

import "github.com/stead-io/stead/internal/slotclient"

// The types of the client.
type (
	Client  = slotclient.Client
	Cluster = slotclient.Cluster
	Config  = slotclient.Config
)

// The functions of the client, and its error for a temporary failure.
var (
	New       = slotclient.New
	ProblemOf = slotclient.ProblemOf
	CopyError = slotclient.CopyError
	ErrAgain  = slotclient.ErrAgain
)
