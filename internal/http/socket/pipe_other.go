//go:build !linux || !(amd64 || arm64)

package socket

import (
	"errors"
	"sync/atomic"
)

// ErrSpliceUnsupported is not returned on this system, because there are no pipes.
var ErrSpliceUnsupported = errors.New("this system does not splice sockets")

// PipePool has no pipes on this system.
type PipePool struct{ Bytes atomic.Uint64 }

// NewPipePool returns a pool without pipes.
func NewPipePool() *PipePool { return new(PipePool) }

// Get returns nil on this system.
func (*PipePool) Get() *Pipe { return nil }

func (*PipePool) Put(*Pipe) { panic("no pipe was lent") }

// Close does nothing.
func (*PipePool) Close() {}

// Pipe is not supported on this system.
type Pipe struct{}

func (*Pipe) Held() int { panic("no pipe was lent") }

func (*Pipe) Fill(from Socket, most int64) (int, error) { panic("no pipe was lent") }

func (*Pipe) Drain(to Socket, most int) error { panic("no pipe was lent") }
