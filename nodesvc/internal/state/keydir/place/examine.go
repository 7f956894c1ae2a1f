package place

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"path/filepath"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/internal/sqlite/dbpath"
	"github.com/stead-io/stead/nodesvc/internal/state/audit"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/filestat"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/localdirs"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/verdict"
)

func (p *placement) removeWrong() error {
	info, err := safedir.Trusted.Lstat(p.tree.data)
	switch {
	case err != nil:
		return filestat.IgnoreMissing(err)
	case info.IsDir() && p.tree.root == nil:
		return fmt.Errorf("cannot open %s", p.tree.data)
	case info.IsDir():
		return p.examineDirectory(".", info)
	case p.local.IsShared():
		return &localdirs.Refusal{Path: ".", Reason: errors.New("it is no directory"), Remedy: "move it away; a key's directory cannot be a symbolic link"}
	}
	p.isChanged = true
	return p.aside.put(safedir.Trusted, p.tree.data, []string{""}, api.FileWarning{Kind: api.FileSetAside, Remedy: remedyCheck})
}

func (p *placement) examineDirectory(dir string, info fs.FileInfo) error {
	if info.Mode()&0o700 != 0o700 {
		_ = p.tree.root.Chmod(dir, info.Mode()|0o700) // otherwise the next call fails
	}
	entries, err := p.tree.root.List(dir)
	for i := 0; err == nil && i < len(entries); i++ {
		name := path.Join(dir, entries[i].Name())
		info := entries[i]
		_, suffix := dirstore.SplitBeside(name)
		isLinked := !info.IsDir() && filestat.NamesOf(info) > 1
		if suffix != "" || p.local.IsShared() || isLinked {
			info, err = p.tree.root.Lstat(name) // it may have gone with its database, or have lost another name
		}
		if p.local.Config.Exclude.Have(name) {
			p.excluded = append(p.excluded, name)
		} else if err == nil {
			err = cmp.Or(p.examine(name, info), p.checkWanted())
			continue
		}
		err = filestat.IgnoreMissing(err)
	}
	return err
}

// examine removes a path unless it is right.
func (p *placement) examine(name string, info fs.FileInfo) error {
	wanted := p.stored.Index.Entries[name].Entry
	isRight := false
	switch {
	case info.Mode().IsRegular():
		return p.examineFile(name, info, wanted)
	case info.IsDir() && wanted.Kind != dirstore.KindDirectory && p.aside.isWorthless(name):
	case info.IsDir():
		outside := len(p.excluded)
		if err := p.examineDirectory(name, info); err != nil {
			return err
		}
		isRight = wanted.Kind == dirstore.KindDirectory
		if !isRight {
			p.excluded = p.excluded[:outside] // they go with it, and a link in its place would lead to other files
		}
	case wanted.Kind == dirstore.KindLink:
		target, _ := p.tree.root.Readlink(name)
		isRight = target == p.tree.targetOf(wanted)
	}
	if isRight {
		p.stamps.Files[name] = filestat.Stamped{IsExact: true}
		return nil
	}
	p.isChanged = p.isChanged || info.Mode()&(fs.ModeSocket|fs.ModeNamedPipe) == 0
	return p.tree.remove(p.tree.root, name)
}

// finding is what a placement has found out about a regular file.
type finding struct {
	name     string
	info     fs.FileInfo
	suffixes []string // of the files that belong to it
	isKnown  bool     // all its bytes were replicated once
	isRight  bool     // it has the content that the store has, or wins as a missed write
	standing audit.Standing
	loss     api.FileWarning // in case it is set aside
}

func (p *placement) examineFile(name string, info fs.FileInfo, wanted dirstore.Entry) error {
	before := p.before[name]
	f := finding{name: name, info: info, suffixes: []string{""}, standing: before.Standing}
	f.loss = api.FileWarning{Kind: api.FileSetAside, Reason: p.leftovers.Reason, Remedy: remedyCheck}
	f.isKnown = p.firstStampOf(info) == before.Stamp
	wasDatabase := before.Inode != 0 && before.Changed == 0 // see filestat.DatabaseStamp
	if wanted.Kind == dirstore.KindDatabase || wasDatabase {
		f.suffixes = dbpath.Suffixes[:]
		f.isKnown = f.isKnown || filestat.DatabaseStamp(p.tree.root, name) == before.Stamp
	}
	if err := p.compare(&f, wanted); err != nil {
		return err
	}
	if f.isRight && p.keep(info, wanted, f.standing) {
		return nil
	}
	return p.removeFile(f, wanted)
}

// firstStampOf returns the stamp that a file had before the placement removed any of its other names.
func (p *placement) firstStampOf(info fs.FileInfo) filestat.Stamp {
	now := filestat.StampOf(info)
	if first, isSeen := p.linkStamps[now.Inode]; isSeen {
		return first
	}
	if filestat.NamesOf(info) > 1 {
		p.linkStamps[now.Inode] = now
	}
	return now
}

// compare finds out whether a file is right. It reads the file unless its stamp settles that.
func (p *placement) compare(f *finding, wanted dirstore.Entry) error {
	before := p.before[f.name]
	isCurrent := f.isKnown && wanted.Kind.HasContent() && before.Tag == wanted.Tag
	if isCurrent && before.IsExact && p.mayTrust(wanted, before) {
		f.isRight = true
		return nil
	}
	mayBeEqual := !f.isKnown && !p.leftovers.Discard && f.info.Size() <= wanted.Size+comparedMax
	if !isCurrent && !mayBeEqual {
		return nil
	}
	f.isRight = p.verifier.isSmallAndEqual(f.info, wanted) || p.verifier.isEqual(wanted)
	f.isKnown = f.isRight
	if err := p.local.CheckStore(); err != nil {
		return err
	}
	switch {
	case f.isRight:
		f.standing = audit.Audited
	case isCurrent && !p.isComparable(f.name, f.suffixes):
		f.loss.Reason = "it does not compare as equal, and it or a file beside it is a link, is no regular file, or lacks permissions"
	case isCurrent && before.IsExact: // otherwise a write in the tick of the clock that the stamp has
		f.isRight = p.judgeDifference(wanted, before.Standing, &f.loss)
	}
	return nil
}

// removeFile sets a file aside if a client may rely on its bytes, and otherwise deletes it.
func (p *placement) removeFile(f finding, wanted dirstore.Entry) error {
	if err := p.tree.checkClosed(f.name); err != nil {
		return err
	}
	size := f.info.Size()
	closed, err := p.tree.root.Lstat(f.name)
	if err == nil && !f.isRight && filestat.StampOf(closed) != filestat.StampOf(f.info) { // the service has written it meanwhile
		f.isKnown = false
		size = closed.Size()
	}
	p.isChanged = true
	p.removed[f.name] = size > 0 || f.isRight
	hasBytes := size > 0 || len(f.suffixes) > 1
	isUnreplicated := !f.isRight && !f.isKnown && hasBytes
	isWorthless := wanted.Kind == dirstore.KindNone && p.aside.isWorthless(f.name)
	fits := !p.leftovers.AreTooLarge || p.aside.bytes+size <= AsideBytesMax
	if isUnreplicated && !p.leftovers.Discard && !isWorthless && fits {
		p.aside.bytes += size
		return p.aside.put(p.tree.root, f.name, f.suffixes, f.loss)
	}
	for _, suffix := range f.suffixes {
		if err := p.tree.remove(p.tree.root, f.name+suffix); err != nil {
			return err
		}
	}
	return nil
}

// mayTrust reports whether a file whose stamp fits need not be compared.
func (p *placement) mayTrust(wanted dirstore.Entry, known filestat.Stamped) bool {
	isAudited := known.Standing == audit.Audited
	switch {
	case !p.isWake:
		return isAudited || !p.isRemoval || p.leftovers.Discard
	case p.verifier.mayDefer(wanted, known):
		return true
	default:
		return p.isRewake && isAudited && p.verifier.passesSample(wanted)
	}
}

// judgeDifference reports whether a file wins that differs although its stamp fits. Otherwise it says in loss why it does not.
func (p *placement) judgeDifference(wanted dirstore.Entry, standing audit.Standing, loss *api.FileWarning) (wins bool) {
	loss.Reason = "it differs from what this node has replicated"
	loss.Remedy = remedyMissed
	facts := verdict.Facts{Write: verdict.Asleep}
	if p.mayBeMissedWrite(wanted, standing) {
		facts = verdict.Facts{Write: verdict.Missed, Content: verdict.Database}
	}
	wins = verdict.Decide(facts) == verdict.KeepCopy
	switch {
	case wins:
		p.missed = append(p.missed, wanted.Path)
		p.local.Keep(p.tree.data, p.stored.Files, map[dirstore.Entry]string{wanted: loss.Reason + ", and may have a write that the sidecar had missed"})
	case standing == audit.Audited, p.isWake && wanted.Kind == dirstore.KindPlain:
		loss.Kind = api.FileDamaged
		loss.Reason = "its bytes have changed while its key was asleep, and its times have not"
		loss.Remedy = "check the disk; if that is sound, " + remedyMissed
	}
	p.local.Config.Audits.Count(p.tree.key, filepath.Join(p.tree.data, wanted.Path), &audit.Difference{What: loss.Reason})
	return wins
}

// keep counts a file with the right content as right, unless it has other hard links than it should, or a database cannot be made one file.
func (p *placement) keep(info fs.FileInfo, wanted dirstore.Entry, standing audit.Standing) bool {
	links := linksOf(wanted)
	first, hasFirst := p.linked[links]
	lacksLink := hasFirst && p.examined[first].Inode != filestat.StampOf(info).Inode
	hasStrayLink := wanted.Links == 0 && filestat.NamesOf(info) > 1
	if lacksLink || hasStrayLink {
		return false
	}
	if wanted.Kind == dirstore.KindDatabase && !p.tree.tidyDatabase(wanted.Path, info) {
		return false
	}
	if wanted.Kind == dirstore.KindPlain && wanted.Links == 0 && !p.local.IsShared() {
		p.unchanged[wanted.Path] = info
	} else {
		p.examined[wanted.Path] = filestat.StampOf(info)
	}
	p.stamps.Files[wanted.Path] = filestat.Stamped{Tag: wanted.Tag, IsExact: true, Standing: standing}
	if links != 0 {
		p.linked[links] = wanted.Path
	}
	return true
}
