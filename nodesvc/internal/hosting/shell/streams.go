package shell

import (
	"errors"
	"fmt"
	"io"
	"os"
	"sync/atomic"
	"time"

	"github.com/creack/pty"
	"golang.org/x/sys/unix"

	"github.com/stead-io/stead/api"
)

// outputDelay is how long to wait for more output after the command's end. A process outside of the key may have got hold of a stream.
const outputDelay = time.Second

// streams are stdin, stdout and stderr of a command: three pipes, or one terminal.
type streams struct {
	theirs, ours [3]*os.File // of a terminal, ours has no stderr
	hasEnded     atomic.Bool
}

// open makes pipes, or with a size a terminal. The caller calls close, also after an error.
func (s *streams) open(size *api.WindowSize) (err error) {
	if size != nil {
		return s.openTerminal(*size)
	}
	s.theirs[0], s.ours[0], err = os.Pipe()
	for i := 1; i < len(s.ours) && err == nil; i++ {
		s.ours[i], s.theirs[i], err = os.Pipe()
	}
	return err
}

func (s *streams) openTerminal(size api.WindowSize) error {
	blocking, tty, err := pty.Open()
	if err != nil {
		return fmt.Errorf("cannot open a terminal: %w", err)
	}
	defer blocking.Close()
	s.theirs = [3]*os.File{tty, tty, tty}
	descriptor, err := unix.FcntlInt(blocking.Fd(), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		return err
	}
	err = unix.SetNonblock(descriptor, true) // so that deadlines work
	s.ours[0] = os.NewFile(uintptr(descriptor), blocking.Name())
	s.ours[1] = s.ours[0]
	s.resize(size)
	return errors.Join(err, useUTF8(tty))
}

func (s *streams) resize(size api.WindowSize) {
	if terminal, err := s.ours[0].SyscallConn(); err == nil {
		_ = terminal.Control(func(descriptor uintptr) { // a pipe has no size
			_ = unix.IoctlSetWinsize(int(descriptor), unix.TIOCSWINSZ, &unix.Winsize{Row: size.Rows, Col: size.Columns})
		})
	}
}

// copyOutput calls send with each part of an output, until that ends.
func (s *streams) copyOutput(from *os.File, send func([]byte)) {
	for buffer := make([]byte, 32<<10); ; {
		if s.hasEnded.Load() {
			_ = from.SetReadDeadline(time.Now().Add(outputDelay))
		}
		n, err := io.ReadAtLeast(from, buffer, 1)
		if errors.Is(err, os.ErrDeadlineExceeded) { // it may have passed before the read began
			n = readWaiting(from, buffer)
		}
		if n <= 0 {
			return
		}
		send(buffer[:n])
	}
}

// readWaiting reads what a file has now, whatever its deadline. The file must not block.
func readWaiting(from *os.File, buffer []byte) (n int) {
	if file, err := from.SyscallConn(); err == nil {
		_ = file.Control(func(descriptor uintptr) { n, _ = unix.Read(int(descriptor), buffer) })
	}
	return n
}

// end ends the input, and has copyOutput return after the rest of the output. Files may be nil.
func (s *streams) end() {
	s.hasEnded.Store(true)
	for i := range s.ours {
		_, _, _ = s.theirs[i].Close(), s.ours[i].SetWriteDeadline(time.Now()), s.ours[i].SetReadDeadline(time.Now().Add(outputDelay))
	}
}

func (s *streams) close() {
	for i := range s.ours {
		_, _ = s.theirs[i].Close(), s.ours[i].Close()
	}
}
