package process

import (
	"fmt"
	"os"
)

// The sidecar's own binary has two small jobs, which it recognizes by its name in argv.
const (
	watchdogName = "stead-watchdog"
	confineName  = "stead-confine"
	// self is that binary, also after an upgrade has replaced its file.
	self = "/proc/self/exe"
)

// RunHelper does not return if a Family has started this process as its helper. A program that uses one calls it first in main.
func RunHelper() {
	switch os.Args[0] {
	case watchdogName:
		watch(os.Stdin, os.Args[1])
		os.Exit(0)
	case confineName:
		fmt.Fprintf(os.Stderr, "cannot start %s confined: %v\n", os.Args[1], execConfined(os.Args[1:]))
		os.Exit(126) // as a shell does
	}
}
