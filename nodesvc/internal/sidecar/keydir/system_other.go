//go:build !linux

package keydir

import (
	"io/fs"
	"os"
)

// These are never called, because Open fails.

const noAccessTime = 0

func accessOf(fs.FileInfo) int64       { return 0 }
func stampsReads(*os.File) bool        { return false }
func stampOf(fs.FileInfo) stamp        { return stamp{} }
func namesOf(fs.FileInfo) int          { return 1 }
func isLocked(*os.File) bool           { return false }
func hasWriter(*os.File) (bool, error) { return true, nil }
func syncData(*os.File) error          { return nil }
func stampsMappings(string) bool       { return false }

func reportsHoles(*os.File) bool            { return false }
func firstHole(*os.File, span) (span, bool) { return span{}, false }
func stopReadahead(*os.File)                {}

func outwaitStamp(*os.File, stamp) bool { return false }
