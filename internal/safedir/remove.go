package safedir

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"io/fs"

	"golang.org/x/sys/unix"
)

// namesMax is how many names of a directory a removal reads at a time.
const namesMax = 1024

// Remove removes a file, or a directory that is empty.
func (d *Dir) Remove(name string) error {
	return d.at("remove", name, func(dir int, base string) error {
		err := unix.Unlinkat(dir, base, 0)
		if err == unix.EISDIR || err == unix.EPERM {
			if ofDir := unix.Unlinkat(dir, base, unix.AT_REMOVEDIR); ofDir != unix.ENOTDIR {
				return ofDir
			}
		}
		return err
	})
}

// RemoveAll removes a path of the machine with all that is in it, if it exists.
func RemoveAll(path string) error { return Trusted.RemoveAll(context.Background(), path) }

// RemoveAll removes a path with all that is in it, if it exists. It never descends by more than two levels, because it moves deeper
// directories up. So it needs few descriptors and little memory, and another call can remove the same tree meanwhile.
func (d *Dir) RemoveAll(ctx context.Context, name string) error {
	for {
		r := removal{ctx: ctx}
		if r.remove(d, name, 0); r.isGone {
			return nil
		} else if !r.hasAdvanced || ctx.Err() != nil {
			return cmp.Or(ctx.Err(), r.err)
		}
	}
}

// removal is one pass over a tree.
type removal struct {
	ctx         context.Context
	top         *Dir
	hasAdvanced bool
	isGone      bool  // the path of the last step
	err         error // the first
}

// note records the result of a step after which a path is gone.
func (r *removal) note(err error) {
	if r.isGone = err == nil || errors.Is(err, fs.ErrNotExist); r.isGone {
		r.hasAdvanced = true
	} else if r.err == nil {
		r.err = err
	}
}

// remove removes an entry of a directory, or brings it closer to that. depth is 0 for the whole tree.
func (r *removal) remove(d *Dir, name string, depth int) {
	err := d.Remove(name)
	if !errors.Is(err, fs.ErrExist) { // that includes ENOTEMPTY
		r.note(err)
		return
	}
	_ = d.Chmod(name, 0o700) // otherwise the next call may fail
	if depth == 2 {
		r.note(d.Rename(name, r.top, rand.Text()))
		return
	}
	file, err := d.OpenDir(name)
	if err != nil {
		r.note(err)
		return
	}
	defer file.Close()
	inside := &Dir{int(file.Fd())}
	if depth == 0 {
		r.top = inside
	}
	for err == nil && r.ctx.Err() == nil {
		var names []string
		names, err = file.Readdirnames(namesMax)
		for _, name := range names {
			r.remove(inside, name, depth+1)
		}
	}
	r.note(d.Remove(name))
}
