package process

import (
	"fmt"
	"os"
)

const (
	// self is the sidecar's own binary, also after an upgrade has replaced its file.
	self = "/proc/self/exe"
	// confineName is its name in argv when it is to confine itself and become a program.
	confineName = "stead-confine"
)

// RunHelper does not return if a Family has started this process to confine a program. A program that uses one calls it first in main.
func RunHelper() {
	if os.Args[0] == confineName {
		fmt.Fprintf(os.Stderr, "cannot start %s confined: %v\n", os.Args[1], execConfined(os.Args[1:]))
		os.Exit(126) // as a shell does
	}
}
