package process

import (
	"os"
	"os/exec"

	"github.com/stead-io/stead/nodesvc/internal/supervision/process/reaper"
)

// passNetwork gives a reaper its end of the program's network, and makes sure that it inherits no other file in that place.
func (i Isolation) passNetwork(child *exec.Cmd) {
	const index = reaper.SocketsDescriptor - reaper.Descriptor
	for len(child.ExtraFiles) <= index {
		child.ExtraFiles = append(child.ExtraFiles, (*os.File)(nil))
	}
	if i.Network != nil {
		child.ExtraFiles[index] = i.Network.ReaperEnd()
	}
}

// setUpNetwork is called after the reaper's start. After an error, the reaper starts no program.
func (i Isolation) setUpNetwork() error {
	if i.Network == nil {
		return nil
	}
	return i.Network.SetUp()
}
