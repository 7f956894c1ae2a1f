package api

import "time"

// ReasonRestart is the parameter reason of a drain that lets the rooms of a node end before it restarts. The leader undrains the node when
// it has registered again, or when the request has not been repeated for RestartDrainLease. Such a request does not change an operator's
// drain, and an operator's drain takes its place.
const ReasonRestart = "restart"

// RestartDrainLease is how long a drain for a restart lasts after its last request.
//
// Limit (cluster): the time after which the leader undrains a node of rooms, if the program that was to restart it has ended.
const RestartDrainLease = 15 * time.Second
