//go:build !linux

package dbdisk

import (
	"fmt"
	"os"
	"time"

	"github.com/stead-io/stead/internal/sqlite/dbformat"
)

var errLinux = fmt.Errorf("%w: it needs Linux, whose file locks can belong to an open file", dbformat.ErrUnsupported)

// Target returns ErrUnsupported.
func Target(string) (string, error) { return "", errLinux }

// CheckFileSystem returns ErrUnsupported.
func CheckFileSystem(*os.File) error { return errLinux }

// Remove returns ErrUnsupported.
func Remove(string, time.Duration) error { return errLinux }
