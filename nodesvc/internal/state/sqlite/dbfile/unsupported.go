//go:build !linux

package dbfile

import (
	"fmt"
	"io/fs"
	"os"
	"time"

	"github.com/stead-io/stead/internal/sqlite/dbformat"
)

var errLinux = fmt.Errorf("%w: it needs Linux, whose file locks can belong to an open file", dbformat.ErrUnsupported)

// File exists on Linux only.
type File struct{}

// Changes exist on Linux only.
type Changes struct{ dbformat.Content }

// Open returns ErrUnsupported.
func Open(string, *Activity, Mark) (*File, error)        { return nil, errLinux }
func OpenExactly(string, *Activity, Mark) (*File, error) { return nil, errLinux }

// StampOf returns ErrUnsupported.
func StampOf(string) (Stamp, error) { return Stamp{}, errLinux }

// ChangedAt returns ErrUnsupported.
func ChangedAt(string) (time.Time, error) { return time.Time{}, errLinux }

// InodeOf returns 0.
func InodeOf(string) uint64 { return 0 }

// BornAt returns 0.
func BornAt(string) int64 { return 0 }

// Create returns ErrUnsupported.
func Create(string, fs.FileMode, dbformat.Content) (Mark, error) { return Mark{}, errLinux }

// SetOwner returns ErrUnsupported.
func SetOwner(*os.File, fs.FileInfo, fs.FileMode) error { return errLinux }

// RemoveEmptyLog does nothing.
func RemoveEmptyLog(string) {}

// Sync returns ErrUnsupported.
func Sync(string) error { return errLinux }

// The methods are never called, because Open fails.

func (*File) Changes(time.Duration) (*Changes, error)         { return nil, errLinux }
func (*File) Pending() (func(uint32) bool, bool, bool)        { return nil, true, true }
func (*File) Learn(dbformat.Content, uint32, []byte)          {}
func (*File) Unsummed() ([8]byte, uint32)                     { return [8]byte{}, 0 }
func (*File) IsIndexUsed() bool                               { return false }
func (*File) Put(dbformat.Content, []uint32) error            { return errLinux }
func (*File) Lock(time.Duration) error                        { return errLinux }
func (*File) Move(string) error                               { return errLinux }
func (*File) Copy(string) error                               { return errLinux }
func (*File) Remove() error                                   { return errLinux }
func (*File) Tidy() error                                     { return errLinux }
func (*File) EmptyLog() error                                 { return errLinux }
func (*File) Close() error                                    { return errLinux }
func (*File) Accept(*Changes)                                 {}
func (*File) PageSize() int                                   { return 0 }
func (*File) UsesLocks() bool                                 { return false }
func (*File) KeptLocked() error                               { return nil }
func (*File) Forget()                                         {}
func (*Changes) AreIn(dbformat.Content) (bool, error)         { return false, errLinux }
func (*Changes) Equal(*Changes) bool                          { return false }
func (*Changes) AreWhole() bool                               { return false }
func (*File) Follow() bool                                    { return false }
func (*File) Unlock()                                         {}
func (*File) Replaced() bool                                  { return false }
func (*File) IsOpenElsewhere() bool                           { return false }
func (*File) IsWriting() bool                                 { return false }
func (*File) IsCompared() bool                                { return false }
func (*File) PreferLog(bool) bool                             { return false }
func (*File) Info() Info                                      { return Info{} }
func (*File) Mark() Mark                                      { return Mark{} }
func (*Changes) Numbers() []uint32                            { return nil }
func (*Changes) IsSame() bool                                 { return false }
func (*Changes) MayBeOld() bool                               { return false }
func (*Changes) Check() error                                 { return errLinux }
func (*Changes) Sum() uint64                                  { return 0 }
func (*Changes) IsForeign() bool                              { return false }
func (*Changes) IsSuspect() bool                              { return false }
func (*Changes) IsOtherFile() bool                            { return false }
func (*Changes) IsCopy() bool                                 { return false }
func (*Changes) Judge(dbformat.Content, bool) (string, error) { return "", errLinux }
func (*File) AwaitJournal()                                   {}
func (*File) Recheck() bool                                   { return false }
func (*File) CheckIndex() error                               { return errLinux }
func (*File) Distrust()                                       {}
