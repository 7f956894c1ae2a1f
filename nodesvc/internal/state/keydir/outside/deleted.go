package outside

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path"
	"strings"
	"syscall"

	"github.com/stead-io/stead/internal/xattr"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
)

// Overlayfs hides a deleted path of the image with a device in the upper directory. If the program makes a directory there again, that gets
// an attribute instead. Either way, the image's files never show again, so the key's markers of such paths stay until the next image.
const (
	whiteoutType    = fs.ModeDevice | fs.ModeCharDevice
	opaqueAttribute = "user.overlay.opaque"
)

// seeDeletion stores a marker if an entry of a directory hides the image's, and the start has not caused that.
func (p *pass) seeDeletion(dir *node, name string, info fs.FileInfo) error {
	if p.files.deleted[name] || dir.isOpaque || !p.hides(dir, name, info) {
		return nil
	}
	if p.files.isListed || p.isLate(info) {
		if err := p.storeDeletion(dir, name); err != nil {
			return err
		}
		p.files.marked[name] = true
		p.lookAgain(name, markBelow)
	}
	p.files.deleted[name] = true
	return nil
}

// hides reports whether an entry hides one of the image that would be kept if the program had written it.
func (p *pass) hides(dir *node, name string, info fs.FileInfo) bool {
	isWhiteout := info.Mode().Type() == whiteoutType
	if !isWhiteout && !info.IsDir() || len(name) > dirstore.OutsidePathMax {
		return false
	}
	original := p.files.image.At(name)
	if original == nil || !p.files.image.wants(dir, name, original) {
		return false
	}
	if inside := (&node{name: name}); original.IsDir() && (inside.isPassing() || inside.hasOnlySessions()) {
		return false
	}
	if isWhiteout {
		return true
	}
	attributes, _ := xattr.At(p.files.upper, name, info.Mode()) // the listing deals with a directory that cannot be read
	return attributes.Values()[opaqueAttribute] == "y"
}

func (p *pass) storeDeletion(dir *node, name string) error {
	if !dir.isKept {
		if err := p.keepDirectory(dir); err != nil {
			return err
		}
	}
	marker := path.Join(dirstore.OutsideDeleted, name)
	data := p.files.follower.Data
	if err := errors.Join(data.MkdirAll(path.Dir(marker), 0o755), data.RemoveAll(context.Background(), marker)); err != nil {
		return err
	}
	file, err := data.OpenFile(marker, os.O_WRONLY|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	return file.Close()
}

// readDeletions notes the paths that have markers.
func (c Copies) readDeletions(f *Files) error {
	err := c.Data.Walk(dirstore.OutsideDeleted, func(marker string, info fs.FileInfo) error {
		name := strings.TrimPrefix(marker, dirstore.OutsideDeleted+"/")
		if !info.IsDir() && !f.image.covers(name) && !f.image.leadsToCovered(name) && f.image.At(name) != nil {
			f.deleted[name], f.marked[name] = true, true
		}
		return nil
	})
	if hasGone(err) {
		return nil
	}
	return err
}

// hide makes overlayfs hide a path of the image. The key's files are in the upper directory by then.
func (r restore) hide(name string) error {
	dir, present := r.tree.parentOf(name), r.tree.nodes[name]
	if dir == nil || present != nil && !present.kind.IsDir() {
		return nil
	}
	if present != nil {
		attributes, err := xattr.At(r.to, name, present.mode|fs.ModeDir)
		if err != nil {
			return err
		}
		opaque, err := attributes.With(opaqueAttribute, "y")
		if err == nil {
			_, err = opaque.PutAt(r.to, name, present.mode|fs.ModeDir)
		}
		return err
	}
	parent, err := r.to.Sub(dir.name)
	if err != nil {
		return err
	}
	defer parent.Close()
	return os.NewSyscallError("mknod", syscall.Mknod(parent.Path(path.Base(name)), syscall.S_IFCHR, 0))
}
