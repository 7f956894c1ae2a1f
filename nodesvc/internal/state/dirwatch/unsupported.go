//go:build !linux

package dirwatch

import (
	"errors"
	"os"
)

var errLinux = errors.New("only Linux reports every write to a directory")

// Tree exists on Linux only.
type Tree struct{}

// New returns an error.
func New(Config) (*Tree, error) { return nil, errLinux }

// Drain does nothing.
func (*Tree) Drain() {}

// Verify does nothing.
func (*Tree) Verify() {}

// Wait returns false.
func (*Tree) Wait() bool { return false }

// Link returns an error.
func (*Tree) Link(_, _ string, _ []string) error { return errLinux }

// Check returns an error.
func (*Tree) Check(string) error { return errLinux }

// Stop does nothing.
func (*Tree) Stop() {}

// Close does nothing.
func (*Tree) Close() error { return nil }

// DrainRemoval does nothing.
func (*Tree) DrainRemoval(string) {}

// Set exists on Linux only.
type Set struct{ Tree }

// Watch exists on Linux only.
type Watch struct{}

// NewSet returns an error.
func NewSet() (*Set, error) { return nil, errLinux }

// Add returns an error.
func (*Set) Add(*os.File, func(string, Op)) (*Watch, error) { return nil, errLinux }

// Remove does nothing.
func (*Set) Remove(*Watch) {}
