//go:build e2e && linux

package damage

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"testing"

	"golang.org/x/sys/unix"
)

// readErrors lets the reads of some files fail with EIO, in every process and also if they are open already. It uses the permission
// events of fanotify, which can name the error from Linux 6.14 on.
type readErrors struct{ group int }

// newReadErrors has to precede the opening of the files below dir, which is a file system of its own.
func newReadErrors(t *testing.T, dir string) readErrors {
	// Linux decides at each open whether reads will ask for permission. This mark makes it say yes, and ignores all events.
	every, _ := newGroup(t)
	for _, flag := range []uint{0, unix.FAN_MARK_IGNORED_MASK | unix.FAN_MARK_IGNORED_SURV_MODIFY} {
		if err := unix.FanotifyMark(every, unix.FAN_MARK_ADD|unix.FAN_MARK_FILESYSTEM|flag, unix.FAN_ACCESS_PERM, unix.AT_FDCWD, dir); err != nil {
			t.Skipf("cannot intercept reads here: %v", err)
		}
	}
	group, events := newGroup(t)
	go refuse(events)
	return readErrors{group}
}

func newGroup(t *testing.T) (int, *os.File) {
	group, err := unix.FanotifyInit(unix.FAN_CLASS_PRE_CONTENT|unix.FAN_CLOEXEC|unix.FAN_NONBLOCK, unix.O_RDONLY|unix.O_CLOEXEC)
	if err != nil {
		t.Skipf("cannot intercept reads here: %v", err)
	}
	events := os.NewFile(uintptr(group), "fanotify")
	t.Cleanup(func() { events.Close() })
	return group, events
}

// refuse answers each event with EIO, until the group is closed.
func refuse(events *os.File) {
	for {
		var event unix.FanotifyEventMetadata
		if binary.Read(events, binary.NativeEndian, &event) != nil {
			return
		}
		answer := unix.FanotifyResponse{Fd: event.Fd, Response: unix.FAN_DENY | uint32(unix.EIO)<<unix.FAN_ERRNO_SHIFT}
		if binary.Write(events, binary.NativeEndian, answer) != nil { // an older kernel, which fail reports
			_ = binary.Write(events, binary.NativeEndian, unix.FanotifyResponse{Fd: event.Fd, Response: unix.FAN_DENY})
		}
		unix.Close(int(event.Fd))
	}
}

// fail lets each read of a file fail from now on.
func (r readErrors) fail(file *os.File) error {
	if err := unix.FanotifyMark(r.group, unix.FAN_MARK_ADD, unix.FAN_ACCESS_PERM, int(file.Fd()), ""); err != nil {
		return err
	}
	if _, err := file.ReadAt(make([]byte, 1), 0); !errors.Is(err, unix.EIO) {
		return fmt.Errorf("a read of %s ends with %v instead of EIO, which needs Linux 6.14", file.Name(), err)
	}
	return nil
}
