package dirwatch

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"

	"golang.org/x/sys/unix"
)

// eventMax is the size of the longest event. A read that leaves room for it has emptied the queue.
const eventMax = unix.SizeofInotifyEvent + unix.NAME_MAX + 1

// readsMax is how many full buffers are read at once. They hold more events than the queue does by far, and the limit lets Drain end
// while files are written faster than their events are handled.
const readsMax = 1024

// queue is an instance of inotify. Its user has a lock for all methods but Wait and Stop.
type queue struct {
	events  int
	stopped int // an eventfd that ends Wait
	buffer  []byte
}

func newQueue() (*queue, error) {
	events, err := unix.InotifyInit1(unix.IN_NONBLOCK | unix.IN_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("%w; the sysctl fs.inotify.max_user_instances may be too low", err)
	}
	stopped, err := unix.Eventfd(0, unix.EFD_CLOEXEC)
	if err != nil {
		return nil, errors.Join(err, unix.Close(events))
	}
	return &queue{events: events, stopped: stopped, buffer: make([]byte, 64<<10)}, nil
}

func (q *queue) add(dir string, mask uint32) (int32, error) {
	watch, err := unix.InotifyAddWatch(q.events, dir, mask)
	if err == unix.ENOSPC {
		err = errNoWatches
	}
	return int32(watch), err
}

func (q *queue) remove(watch int32) {
	_, _ = unix.InotifyRmWatch(q.events, uint32(watch)) // it may have ended with its directory
}

// read handles the events that are queued. An error counts as an overflow.
func (q *queue) read(handle func(watch int32, event uint32, name string)) {
	for range readsMax {
		n, err := unix.Read(q.events, q.buffer)
		switch err {
		case nil:
		case unix.EINTR:
			continue
		case unix.EAGAIN:
			return
		default:
			handle(-1, unix.IN_Q_OVERFLOW, "")
			return
		}
		for rest := q.buffer[:n]; len(rest) > 0; {
			end := unix.SizeofInotifyEvent + binary.NativeEndian.Uint32(rest[12:])
			name := bytes.TrimRight(rest[unix.SizeofInotifyEvent:end], "\x00")
			handle(int32(binary.NativeEndian.Uint32(rest)), binary.NativeEndian.Uint32(rest[4:]), string(name))
			rest = rest[end:]
		}
		if n <= len(q.buffer)-eventMax {
			return
		}
	}
}

// Wait returns true when there are events, and false after Stop. It blocks a thread: Go's poller would wake up for each event.
func (q *queue) Wait() bool {
	for {
		fds := []unix.PollFd{{Fd: int32(q.events), Events: unix.POLLIN}, {Fd: int32(q.stopped), Events: unix.POLLIN}}
		if _, err := unix.Poll(fds, -1); err != unix.EINTR {
			return fds[1].Revents == 0
		}
	}
}

// Stop ends Wait.
func (q *queue) Stop() { _, _ = unix.Write(q.stopped, []byte{1, 0, 0, 0, 0, 0, 0, 1}) }

func (q *queue) close() error { return errors.Join(unix.Close(q.events), unix.Close(q.stopped)) }
