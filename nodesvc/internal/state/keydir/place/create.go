package place

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"

	"github.com/stead-io/stead/internal/dirtar"
	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/nodesvc/internal/state/audit"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/filestat"
)

// createMissing saves the stamp of each file at once. So after a crash, the next placement knows that no program has written it.
func (p *placement) createMissing(paths []string) error {
	defer p.stamps.Close()
	if err := p.checkRoom(paths); err != nil {
		return err
	}
	p.reportMissing(paths)
	for _, name := range paths {
		if _, isRight := p.stamps.Files[name]; isRight {
			continue
		}
		e := p.stored.Index.Entries[name].Entry
		p.isChanged = true
		if err := cmp.Or(p.checkWanted(), p.create(e)); err != nil {
			return err
		}
		if e.Kind.HasContent() {
			if err := p.finish(e); err != nil {
				return err
			}
			p.stamps.SaveOne(name)
		}
	}
	return nil
}

// reportMissing tells the operator of files that have gone or become empty while their key was asleep.
func (p *placement) reportMissing(paths []string) {
	lost := slices.DeleteFunc(slices.Clone(paths), func(name string) bool {
		_, isRight := p.stamps.Files[name]
		e := p.stored.Index.Entries[name]
		return isRight || !e.Kind.HasContent() || p.before[name].Tag != e.Tag || !p.before[name].IsExact || p.removed[name]
	})
	if len(lost) > 0 && !p.local.IsShared() {
		p.local.ReportVanished(p.tree.data, lost[0], fmt.Sprintf("it has vanished or is empty, as one of %d of its key", len(lost)))
	}
}

// create makes a path that is missing. A file appears whole, so that the next placement does not set half of it aside.
func (p *placement) create(e dirstore.Entry) (err error) {
	links := linksOf(e)
	switch first, hasFirst := p.linked[links]; {
	case e.Kind == dirstore.KindDirectory:
		return p.tree.root.Mkdir(e.Path, 0o700)
	case e.Kind == dirstore.KindLink:
		return p.tree.root.Symlink(p.tree.targetOf(e), e.Path)
	case hasFirst:
		return p.tree.root.Link(first, e.Path)
	case links != 0:
		p.linked[links] = e.Path
	}
	unfinished := p.tree.unfinished()
	_ = safedir.Trusted.Remove(unfinished) // a crash may have left one that cannot be written
	file, err := safedir.Trusted.OpenFile(unfinished, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	err = dirtar.WriteSparse(file, func(w io.Writer) error {
		buffered := bufio.NewWriterSize(wantedWriter{w, p}, int(min(e.Size+1, filestat.ReadSize)))
		return errors.Join(dirstore.WriteContent(buffered, p.stored.Files, e), buffered.Flush())
	})
	err = errors.Join(err, dirtar.SetAttributes(safedir.Trusted, unfinished, e.Mode, e.ModifiedAt()))
	info, statErr := file.Stat()
	if err := errors.Join(err, statErr, file.Close(), p.checkUnwritten(e)); err != nil {
		return errors.Join(err, safedir.Trusted.Remove(unfinished))
	}
	p.examined[e.Path] = filestat.StampOf(info)
	return safedir.Trusted.Rename(unfinished, p.tree.root, e.Path)
}

// finish gives a path its mode and time, and notes its stamp. That is from the look that finds the file unwritten; otherwise the service
// may have written it in between, which an audit finds out.
func (p *placement) finish(e dirstore.Entry) (err error) {
	info := p.unchanged[e.Path]
	if info == nil {
		if info, err = p.tree.root.Lstat(e.Path); err != nil {
			return err
		}
	}
	if info, err = p.putExtended(e, info); err != nil {
		return err
	}
	now, isKept := p.stamps.Files[e.Path]
	now.Stamp = filestat.StampFor(p.tree.root, e, info)
	now.Tag = e.Tag
	now.IsExact = true
	if !isKept {
		now.Standing = audit.Audited
	}
	err = p.checkUnwrittenAt(e, info)
	hasAttributes := dirtar.KeptMode(info.Mode()) == e.Mode && info.ModTime().UnixNano() == e.Modified
	if err == nil && e.Kind != dirstore.KindLink && !hasAttributes {
		if err = dirtar.SetAttributes(p.tree.root, e.Path, e.Mode, e.ModifiedAt()); err == nil {
			info, err = p.tree.root.Lstat(e.Path)
		}
		if err == nil {
			now.Stamp = filestat.StampFor(p.tree.root, e, info)
		}
		if p.local.IsShared() && now.Standing == audit.Audited {
			now.Standing = audit.Earlier
		}
	}
	if err == nil {
		p.stamps.Files[e.Path] = now
	}
	return err
}

// putExtended gives a path its extended attributes, and describes it again if that has changed it.
func (p *placement) putExtended(e dirstore.Entry, info fs.FileInfo) (fs.FileInfo, error) {
	if !p.mayHaveOtherExtended(e, info) {
		return info, nil
	}
	if err := p.checkUnwrittenAt(e, info); err != nil {
		return nil, err
	}
	isChanged, err := e.Attributes.PutAt(p.tree.root, e.Path, e.FileMode())
	if err != nil || !isChanged {
		return info, err
	}
	return p.tree.root.Lstat(e.Path)
}

// mayHaveOtherExtended is false for a plain file whose stamp shows that neither it nor the store has changed.
func (p *placement) mayHaveOtherExtended(e dirstore.Entry, info fs.FileInfo) bool {
	now, isKept := p.stamps.Files[e.Path]
	switch before, stamp := p.before[e.Path], filestat.StampOf(info); {
	case !p.stored.Index.HasAttributes || e.Kind == dirstore.KindLink:
		return false
	case !isKept:
		return e.Attributes != ""
	case e.Kind != dirstore.KindPlain:
		return true
	default:
		isAsBefore := before.IsExact && before.Stamp == stamp && p.before["."].Tag == p.stored.Index.Tag
		return !isAsBefore && now.Stamp != stamp
	}
}

// checkRoom asks localdirs.Config.MayPlace before a wake writes the files that are missing.
func (p *placement) checkRoom(paths []string) error {
	bytes := uint64(0)
	linked := make(map[uint64]bool)
	for _, name := range paths {
		if _, isRight := p.stamps.Files[name]; isRight {
			continue
		}
		if e := p.stored.Index.Entries[name]; e.Kind.HasContent() && !linked[e.Links] {
			bytes += uint64(e.Size) + dirstore.PageSize
			linked[e.Links] = e.Links != 0
		}
	}
	if bytes == 0 || !p.isWake || p.local.Config.MayPlace == nil {
		return nil
	}
	return p.local.Config.MayPlace(bytes)
}

// wantedWriter fails when its placement is interrupted.
type wantedWriter struct {
	io.Writer
	placement *placement
}

func (w wantedWriter) Write(data []byte) (int, error) {
	if err := w.placement.checkWanted(); err != nil {
		return 0, err
	}
	return w.Writer.Write(data)
}
