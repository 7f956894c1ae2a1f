//go:build !linux

package keydir

import (
	"io/fs"
	"os"
)

// These are never called, because Open fails.

func stampOf(fs.FileInfo) stamp        { return stamp{} }
func namesOf(fs.FileInfo) int          { return 1 }
func isLocked(*os.File) bool           { return false }
func hasWriter(*os.File) (bool, error) { return true, nil }
func syncData(*os.File) error          { return nil }
func stampsMappings(string) bool       { return false }
