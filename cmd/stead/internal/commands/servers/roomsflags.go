package servers

import (
	"github.com/spf13/pflag"

	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/nodesvc/sidecar"
)

// The flags of stead sidecar and stead dev for a server with rooms.
const (
	MoveWhenIdleUsage = "for a server that keeps rooms in memory: a slot moves only when it has had no socket or request for this long, such as 2m; for clusters with --state hooks"
	MoveWaitMaxUsage  = "with --move-when-idle, time after which a slot moves although it is in use, which ends its rooms; by default there is no limit"
)

// RoomsFlagGroup is the section of the help with these flags.
var RoomsFlagGroup = cli.FlagGroup{Title: "Flags for rooms that cannot move", Names: "move-when-idle move-wait-max"}

// CheckRoomsFlags returns the error with which a sidecar would end because of these flags. It is for commands that start sidecars later.
// They have all flags that it reads.
func CheckRoomsFlags(flags *pflag.FlagSet) error {
	config := sidecar.NewConfig()
	config.MoveWhenIdle, _ = flags.GetDuration("move-when-idle")
	config.MoveWaitMax, _ = flags.GetDuration("move-wait-max")
	if config.MoveWhenIdle == 0 && config.MoveWaitMax == 0 {
		return nil
	}
	config.MoveGrace, _ = flags.GetDuration("move-grace")
	config.Hooks, _ = flags.GetBool("hooks")
	config.SQLite, _ = flags.GetString("sqlite")
	config.MemoryState, _ = flags.GetBool("memory-state")
	if isPerKey, _ := flags.GetBool("per-key"); isPerKey {
		config.PerKey = new(sidecar.PerKey)
	}
	const anyAddress = "127.0.0.1:1" // nothing connects to it
	config.Node.ID, config.Node.Control, config.Upstream = "n1", []string{anyAddress}, anyAddress
	return config.Validate()
}
