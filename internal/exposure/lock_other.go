//go:build !linux

package exposure

import "os"

// Only Linux runs the programs of tenants.

func lock(string, int) (*os.File, error) { return nil, nil }

func isLocked(string, int) bool { return false }

func pathOf(file *os.File) string { return file.Name() }
