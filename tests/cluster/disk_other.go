//go:build !linux

package cluster

import (
	"os"
	"testing"
)

// SmallDisk skips the test, because disks are mounted on Linux only.
func SmallDisk(t testing.TB, _, _ string) {
	t.Helper()
	t.Skip("small disks are mounted on Linux only")
}

func allocateFree(*os.File) error { return nil }
