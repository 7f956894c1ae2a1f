//go:build !linux

package filestat

import (
	"io/fs"
	"os"

	"github.com/stead-io/stead/internal/safedir"
)

// These are never called, because localdirs.Open fails.

// NoAccessTime is no flag.
const NoAccessTime = 0

// AccessOf returns 0.
func AccessOf(fs.FileInfo) int64 { return 0 }

// StampsReads returns false.
func StampsReads(*os.File) bool { return false }

// StampOf returns a stamp that fits no file.
func StampOf(fs.FileInfo) Stamp { return Stamp{} }

// NamesOf returns 1.
func NamesOf(fs.FileInfo) int { return 1 }

// IsLocked returns false.
func IsLocked(*os.File) bool { return false }

// HasWriter returns true.
func HasWriter(*os.File) (bool, error) { return true, nil }

// SyncData does nothing.
func SyncData(*os.File) error { return nil }

// StampsMappings returns false.
func StampsMappings(string) bool { return false }

// StopReadahead does nothing.
func StopReadahead(*os.File) {}

// BornAt returns 0.
func BornAt(*safedir.Dir, string) int64 { return 0 }

// OutwaitStamp returns false.
func OutwaitStamp(*os.File, Stamp) bool { return false }

// ReportsHoles returns false.
func ReportsHoles(*os.File) bool { return false }

func firstHole(*os.File, span) (span, bool) { return span{}, false }

// HasOverlayEvents returns false.
func HasOverlayEvents() bool { return false }
