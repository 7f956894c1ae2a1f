// Command stead runs the processes of a Stead cluster, and shows and changes a running cluster. This package only wires the commands.
// Each noun, such as "stead nodes", has a package in internal/commands, and internal/cli has what all commands share.
package main

import (
	"os"
	"runtime"

	_ "golang.org/x/crypto/x509roots/fallback" // for webhooks and traces over TLS where the system has no certificates, as in the image

	"github.com/stead-io/stead/cmd/stead/internal/daemon"
	"github.com/stead-io/stead/cmd/stead/internal/hugepages"
	"github.com/stead-io/stead/internal/timerslack"
	"github.com/stead-io/stead/nodesvc/sidecar"
)

// main begins on the first thread. If another one executed a program, the process would lose the signal for its parent's death.
func init() { runtime.LockOSThread() }

func main() {
	sidecar.RunHelper()
	if serves(os.Args[1:]) {
		timerslack.RaiseAndReexec()
		go hugepages.Keep()
	}
	runtime.UnlockOSThread()
	daemon.Exit(run(os.Args[1:], os.Stdout, os.Stderr))
}
