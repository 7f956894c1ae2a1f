package nodesvc

import (
	"fmt"

	"github.com/stead-io/stead/nodesvc/internal/node"
	"github.com/stead-io/stead/nodesvc/internal/node/datadir"
	"github.com/stead-io/stead/nodesvc/internal/node/guard"
	"github.com/stead-io/stead/nodesvc/internal/replication"
	"github.com/stead-io/stead/nodesvc/internal/replication/slotlog"
	"github.com/stead-io/stead/nodesvc/internal/sticky"
)

// Errorf returns an error for the service's client. The functions of Update and Read may return it, and so may Service.Apply. [WriteError]
// responds with the status, and with the message as plain text.
//
// The status is from 400 to 599, except 421; with any other, the client gets 500. If the message wraps an *api.Problem with %w, the client
// gets that problem.
func Errorf(status int, format string, args ...any) error {
	return &StatusError{Status: status, Err: fmt.Errorf(format, args...)}
}

// StatusError is the error that [Errorf] returns. A handler can find it with errors.As, and respond in a format of its own. Its fields are:
//
//	Status int   // of the response
//	Err    error // the message; not nil
type StatusError = guard.StatusError

// ErrBroken is wrapped by an error of a [Service] whose state can no longer be trusted, for example because its disk
// has failed. The node then stops, and recovers from its disk when the process is started again.
var ErrBroken = replication.ErrBroken

// ErrDamaged is wrapped by an error of a [Service] whose files do not have the bytes that it has written.
var ErrDamaged = sticky.ErrDamaged

// ErrRebuilt is the error of a node whose cluster has become the successor of a lost one, by `stead restore --new-cluster`. Keys
// have other slots there. Close the node and open it again. If it has stored anything, Close returns ErrForeignDirectory and
// keeps the data.
var ErrRebuilt = datadir.ErrRebuilt

// ErrForeignDirectory is wrapped by errors about a data directory that belongs to another node or cluster, or to another
// version of Stead.
var ErrForeignDirectory = datadir.ErrForeignDirectory

// IsDamaged reports whether a node cannot be opened, or has failed, because files in its data directory are damaged. Unless
// [MayRepair] is true, it then needs a new directory.
func IsDamaged(err error) bool { return slotlog.IsDamaged(err) }

// MayRepair reports whether a node or its service that has failed with err because of damage repairs it, if the process is started again.
// It does not if a repair has failed, or if its disk keeps failing. The damage counts as one repair.
func MayRepair(config Config, err error) bool { return node.MayRepair(config.internal(), err) }

// ReportDamage tells the control plane if err, with which a node or its service could not be opened, is due to damage. Other nodes
// then copy its slots at once. A node that has registered does that itself. ReportDamage takes a second at most, and only logs failures.
// It does nothing if [MayRepair] is true.
func ReportDamage(config Config, err error) { node.ReportDamage(config.internal(), err) }
