package keydir

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/dirtar"
	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/nodesvc/internal/sidecar/audit"
	"github.com/stead-io/stead/nodesvc/keystate"
	"github.com/stead-io/stead/nodesvc/sqlite/dbfile"
)

const (
	dataName = "data"
	// comparedMax is by how many bytes an unknown file can exceed the stored one, and still be compared: its log may have shrunk it.
	comparedMax = 1 << 30

	reasonUnknown = "it has writes from just before its program or the sidecar ended, or from while neither was running"
	remedyCheck   = "it usually has only writes that no response has confirmed, but may have one that the sidecar has missed; " +
		"take what you need from the copy, then delete the copy"
	remedyMissed = "it may have an acknowledged write that the sidecar has missed; take what you need from the copy, then delete the copy"
)

// Leftovers says what becomes of files with bytes that were never replicated.
type Leftovers struct {
	// Discard deletes them, because no client relies on them. Otherwise they are set aside.
	Discard bool
	// AreTooLarge says that they would fill the disk. Excluded files are deleted then, and so are others beyond asideBytesMax.
	AreTooLarge bool
	// Reason says why they were not replicated. It may be empty.
	Reason string
}

// placement makes a directory equal to the store. No process uses the directory meanwhile.
type placement struct {
	host         *Host
	key          []byte
	name         keystate.Name
	base         string
	data         string
	root         *safedir.Dir // at data; nil: there is no directory
	guard        string       // its path; empty: there is none
	hasLostGuard bool
	began        time.Time
	stored       *Stored
	scan         *keystate.FileScan // of stored; nil: it was not needed yet
	leftovers    Leftovers

	before     map[string]stamped
	stamps     *stamps           // of the files that are right
	linked     map[uint64]string // a file that is right, for each group of hard links
	linkStamps map[uint64]stamp  // of files with hard links, by inode: removing one name changes the stamp of the others
	examined   map[string]stamp  // of the files that are right and not in unchanged, when that was found
	excluded   []string
	asideCount int // of files that it has set aside
	asideBytes int64
	unchanged  map[string]fs.FileInfo // of paths that are right, as long as nothing can have changed them
	copies     *copies                // nil: it has set nothing aside
	removed    map[string]bool        // files that had bytes
	isChanged  bool
	isWake     bool            // a program is about to use the files
	isRewake   bool            // and its key was compared as a whole lately
	isRemoval  bool            // the files go, so no audit follows
	cancelled  <-chan struct{} // once it is closed, no file compares as equal

	verified   int64 // bytes, see mayDefer
	sampled    int64 // bytes, see passesSample
	unverified map[string]bool
	missed     []string // databases that may have a write which the capture has missed
}

func (h *Host) newPlacement(slot api.Slot, key []byte, leftovers Leftovers) (*placement, error) {
	stored, err := h.Stored(slot, key)
	if err != nil {
		return nil, err
	}
	base, count := h.baseOf(slot, key), len(stored.index.entries)
	p := &placement{
		host: h, key: key, base: base, data: filepath.Join(base, dataName), stored: stored, leftovers: leftovers,
		stamps: readStamps(filepath.Join(base, stampsName), key, h.boot), linked: make(map[uint64]string), linkStamps: make(map[uint64]stamp),
		examined: make(map[string]stamp), removed: make(map[string]bool), unverified: make(map[string]bool),
		name: keystate.Name{Slot: slot, Key: key}, began: time.Now(), unchanged: make(map[string]fs.FileInfo, count),
	}
	if h.isShared() {
		p.data = h.config.Locate(key)
	}
	p.before, p.stamps.files = p.stamps.files, make(map[string]stamped, count+1)
	p.stamps.files["."] = stamped{tag: stored.index.tag, isExact: true}
	p.root, _ = safedir.Trusted.Sub(p.data) // removeWrong finds out why
	if !h.isShared() {
		p.readGuard()
	}
	return p, nil
}

func (p *placement) close() {
	if p.scan != nil {
		_ = p.scan.Close() // each read has returned its error
	}
	p.stored.Close()
	p.root.Close()
}

// checkWanted returns an error if a wake is interrupted. Other placements clean up.
func (p *placement) checkWanted() error {
	if !p.isWake {
		return nil
	}
	return p.host.checkWanted(p.key, p.began)
}

// Clean removes from a key's directory whatever differs from the store.
func (h *Host) Clean(slot api.Slot, key []byte, leftovers Leftovers) error {
	h.forgetComparison(key) // a damaged file may have ended the program
	p, err := h.newPlacement(slot, key, leftovers)
	if err != nil {
		return err
	}
	defer p.close()
	if p.hasLostGuard {
		return p.removeAll()
	}
	if err := p.removeWrong(); err != nil || !p.stored.Exists() {
		return errors.Join(err, p.removeIf(err == nil))
	}
	p.removeExcluded()
	for name := range p.stamps.files {
		if e := p.stored.index.entries[name]; e.kind.hasContent() {
			err = errors.Join(err, p.finish(e.entry))
		}
	}
	return errors.Join(err, ignoreMissing(p.stamps.save()))
}

// Remove removes a key's directory from this node. The store keeps what it has.
func (h *Host) Remove(slot api.Slot, key []byte, leftovers Leftovers) error {
	p, err := h.newPlacement(slot, key, leftovers)
	if err != nil {
		return err
	}
	defer p.close()
	h.marks.Delete(string(key))
	return p.removeAll()
}

func (p *placement) removeAll() (err error) {
	p.host.config.Audits.Forget(p.name)
	p.isRemoval = true
	if p.host.isShared() || !p.leftovers.Discard {
		err = p.removeWrong()
	}
	if p.hasLostGuard {
		err = ignoreMissing(err)
	}
	return errors.Join(err, p.removeIf(err == nil))
}

func (p *placement) removeIf(isSafe bool) error {
	if !isSafe {
		return nil
	}
	if p.host.isShared() {
		if err := p.removeRight(); err != nil {
			return err
		}
	}
	p.host.forgetComparison(p.key)
	return p.host.config.Trash.Discard(safedir.Trusted, p.base, p.key)
}

func ignoreMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// run makes the directory equal to the store.
func (p *placement) run() error {
	if err := p.removeWrong(); err != nil {
		return err
	}
	err := p.makeDirectories()
	if p.root.Close(); err == nil {
		p.root, err = safedir.Trusted.Sub(p.data)
	}
	if err != nil {
		return err
	}
	paths := slices.DeleteFunc(p.stored.index.paths(), p.host.config.Exclude.have)
	if err := p.createMissing(paths); err != nil {
		return err
	}
	p.removeExcluded()
	for _, name := range slices.Backward(paths) { // directories last: they may be read-only, and new entries change their times
		if err := p.finish(p.stored.index.entries[name].entry); err != nil {
			return err
		}
	}
	if maps.Equal(p.before, p.stamps.files) {
		return nil
	}
	return p.stamps.save()
}

// createMissing saves the stamp of each file at once. So after a crash, the next placement knows that no program has written it.
func (p *placement) createMissing(paths []string) error {
	defer p.stamps.close()
	if err := p.checkRoom(paths); err != nil {
		return err
	}
	p.reportMissing(paths)
	for _, name := range paths {
		if _, isRight := p.stamps.files[name]; isRight {
			continue
		}
		e := p.stored.index.entries[name].entry
		p.isChanged = true
		if err := cmp.Or(p.checkWanted(), p.create(e)); err != nil {
			return err
		}
		if e.kind.hasContent() {
			if err := p.finish(e); err != nil {
				return err
			}
			p.stamps.write(p.stamps.files[name].append(nil, name))
		}
	}
	return nil
}

// reportMissing tells the operator of files that have gone or become empty while their key was asleep.
func (p *placement) reportMissing(paths []string) {
	lost := slices.DeleteFunc(slices.Clone(paths), func(name string) bool {
		_, isRight := p.stamps.files[name]
		e := p.stored.index.entries[name]
		return isRight || !e.kind.hasContent() || p.before[name].tag != e.tag || !p.before[name].isExact || p.removed[name]
	})
	if len(lost) > 0 && !p.host.isShared() {
		p.host.config.Audits.ReportVanished(p.host.loserAt(p.data, lost[0], 0), fmt.Sprintf("it has vanished or is empty, as one of %d of its key", len(lost)))
	}
}

// removeExcluded removes the files that are not replicated, unless the directory is as the program has left it: they may be caches of
// what has changed since.
func (p *placement) removeExcluded() {
	if p.isChanged || p.leftovers.AreTooLarge || p.before["."].tag != p.stored.index.tag {
		for _, name := range p.excluded {
			_ = p.host.config.Trash.Discard(p.root, name, p.key) // the program can use what is left
		}
	}
}

func (p *placement) removeWrong() error {
	info, err := safedir.Trusted.Lstat(p.data)
	switch {
	case err != nil:
		return ignoreMissing(err)
	case info.IsDir() && p.root == nil:
		return fmt.Errorf("cannot open %s", p.data)
	case info.IsDir():
		return p.examineDirectory(".", info)
	case p.host.isShared():
		return &Refusal{".", errors.New("it is no directory"), "move it away; a key's directory cannot be a symbolic link"}
	}
	p.isChanged = true
	return p.setAside(safedir.Trusted, p.data, []string{""}, api.FileWarning{Kind: api.FileSetAside, Remedy: remedyCheck})
}

func (p *placement) examineDirectory(dir string, info fs.FileInfo) error {
	if info.Mode()&0o700 != 0o700 {
		_ = p.root.Chmod(dir, info.Mode()|0o700) // otherwise the next call fails
	}
	entries, err := p.root.List(dir)
	for i := 0; err == nil && i < len(entries); i++ {
		name, info := path.Join(dir, entries[i].Name()), entries[i]
		if _, suffix := splitBeside(name); suffix != "" || p.host.isShared() || !info.IsDir() && namesOf(info) > 1 {
			info, err = p.root.Lstat(name) // it may have gone with its database, or have lost another name
		}
		if p.host.config.Exclude.have(name) {
			p.excluded = append(p.excluded, name)
		} else if err == nil {
			err = cmp.Or(p.examine(name, info), p.checkWanted())
			continue
		}
		err = ignoreMissing(err)
	}
	return err
}

// isWorthless reports whether a path that the store lacks goes without a look at it. No cut can have taken a path beyond PathMax. Only
// an undo, which has a reason, knows that all those files are newer than the last cut.
func (p *placement) isWorthless(name string) bool {
	return !p.host.isShared() && (p.leftovers.Discard || len(name) > PathMax || p.leftovers.Reason != "" && p.asideCount >= asideFilesMax)
}

// examine removes a path unless it is right.
func (p *placement) examine(name string, info fs.FileInfo) error {
	wanted := p.stored.index.entries[name].entry
	isRight := false
	switch {
	case info.Mode().IsRegular():
		return p.examineFile(name, info, wanted)
	case info.IsDir() && wanted.kind != kindDirectory && p.isWorthless(name):
	case info.IsDir():
		outside := len(p.excluded)
		if err := p.examineDirectory(name, info); err != nil {
			return err
		}
		if isRight = wanted.kind == kindDirectory; !isRight {
			p.excluded = p.excluded[:outside] // they go with it, and a link in its place would lead to other files
		}
	case wanted.kind == kindLink:
		target, _ := p.root.Readlink(name)
		isRight = target == p.targetOf(wanted)
	}
	if isRight {
		p.stamps.files[name] = stamped{isExact: true}
		return nil
	}
	p.isChanged = p.isChanged || info.Mode()&(fs.ModeSocket|fs.ModeNamedPipe) == 0
	return p.remove(p.root, name)
}

func (p *placement) targetOf(link entry) string {
	return strings.Replace(link.target, rootMark, cmp.Or(p.host.config.Alias, p.data), 1)
}

func (p *placement) examineFile(name string, info fs.FileInfo, wanted entry) error {
	before := p.before[name]
	suffixes := []string{""}
	if wanted.kind == kindDatabase || before.inode != 0 && before.changed == 0 { // see databaseStamp
		suffixes = dbfile.Suffixes[:]
	}
	now := stampOf(info)
	if first, isSeen := p.linkStamps[now.inode]; isSeen {
		now = first
	} else if namesOf(info) > 1 {
		p.linkStamps[now.inode] = now
	}
	isKnown := now == before.stamp || len(suffixes) > 1 && databaseStamp(p.root, name) == before.stamp
	isCurrent := isKnown && wanted.kind.hasContent() && before.tag == wanted.tag
	isRight := isCurrent && before.isExact && p.mayTrust(wanted, before)
	standing, loss := before.standing, api.FileWarning{Kind: api.FileSetAside, Reason: p.leftovers.Reason, Remedy: remedyCheck}
	if !isRight && (isCurrent || !isKnown && !p.leftovers.Discard && now.size <= wanted.size+comparedMax) {
		isRight, standing = p.isSmallAndEqual(info, wanted) || p.isEqual(wanted), audit.Audited
		if err := p.host.checkStore(); err != nil {
			return err
		}
		if isKnown = isRight; !isRight && isCurrent && !p.isComparable(name, suffixes) {
			loss.Reason = "it does not compare as equal, and it or a file beside it is a link, is no regular file, or lacks permissions"
		} else if !isRight && isCurrent && before.isExact { // otherwise a write in the tick of the clock that the stamp has
			isRight, standing = p.judgeDifference(wanted, before.standing, &loss), before.standing
		}
	}
	if isRight && p.keep(info, wanted, standing) {
		return nil
	}
	if err := p.checkClosed(name); err != nil {
		return err
	}
	if closed, err := p.root.Lstat(name); err == nil && !isRight && stampOf(closed) != stampOf(info) { // the service has written it meanwhile
		isKnown, now = false, stampOf(closed)
	}
	p.isChanged, p.removed[name] = true, now.size > 0 || isRight
	mayKeep := (wanted.kind != kindNone || !p.isWorthless(name)) && (!p.leftovers.AreTooLarge || p.asideBytes+now.size <= asideBytesMax)
	if !isRight && !isKnown && !p.leftovers.Discard && (now.size > 0 || len(suffixes) > 1) && mayKeep {
		p.asideBytes += now.size
		return p.setAside(p.root, name, suffixes, loss)
	}
	for _, suffix := range suffixes {
		if err := p.remove(p.root, name+suffix); err != nil {
			return err
		}
	}
	return nil
}

// mayTrust reports whether a file whose stamp fits need not be compared.
func (p *placement) mayTrust(wanted entry, known stamped) bool {
	isAudited := known.standing == audit.Audited
	switch {
	case !p.isWake:
		return isAudited || !p.isRemoval || p.leftovers.Discard
	case p.mayDefer(wanted, known):
		return true
	default:
		return p.isRewake && isAudited && p.passesSample(wanted)
	}
}

// judgeDifference reports whether a file wins that differs although its stamp fits. Otherwise it says in loss why it does not.
func (p *placement) judgeDifference(wanted entry, standing audit.Standing, loss *api.FileWarning) (wins bool) {
	loss.Reason, loss.Remedy = "it differs from what this node has replicated", remedyMissed
	if wins = p.mayBeMissedWrite(wanted, standing); wins {
		p.missed = append(p.missed, wanted.path)
		p.host.keep(p.data, p.stored.files, map[entry]string{wanted: loss.Reason + ", and may have a write that the sidecar had missed"})
	} else if standing == audit.Audited || p.isWake && wanted.kind == kindPlain {
		loss.Kind, loss.Reason = api.FileDamaged, "its bytes have changed while its key was asleep, and its times have not"
		loss.Remedy = "check the disk; if that is sound, " + remedyMissed
	}
	p.host.config.Audits.Count(p.key, filepath.Join(p.data, wanted.path), &audit.Difference{What: loss.Reason})
	return wins
}

// keep counts a file with the right content as right, unless it has other hard links than it should, or a database cannot be made one file.
func (p *placement) keep(info fs.FileInfo, wanted entry, standing audit.Standing) bool {
	links := linksOf(wanted)
	first, hasFirst := p.linked[links]
	if hasFirst && p.examined[first].inode != stampOf(info).inode || wanted.links == 0 && namesOf(info) > 1 {
		return false
	}
	if wanted.kind == kindDatabase && !p.tidyDatabase(wanted.path, info) {
		return false
	}
	if wanted.kind == kindPlain && wanted.links == 0 && !p.host.isShared() {
		p.unchanged[wanted.path] = info
	} else {
		p.examined[wanted.path] = stampOf(info)
	}
	if p.stamps.files[wanted.path] = (stamped{tag: wanted.tag, isExact: true, standing: standing}); links != 0 {
		p.linked[links] = wanted.path
	}
	return true
}

// create makes a path that is missing. A file appears whole, so that the next placement does not set half of it aside.
func (p *placement) create(e entry) (err error) {
	links := linksOf(e)
	switch first, hasFirst := p.linked[links]; {
	case e.kind == kindDirectory:
		return p.root.Mkdir(e.path, 0o700)
	case e.kind == kindLink:
		return p.root.Symlink(p.targetOf(e), e.path)
	case hasFirst:
		return p.root.Link(first, e.path)
	case links != 0:
		p.linked[links] = e.path
	}
	unfinished := p.unfinished()
	_ = safedir.Trusted.Remove(unfinished) // a crash may have left one that cannot be written
	file, err := safedir.Trusted.OpenFile(unfinished, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	err = dirtar.WriteSparse(file, func(w io.Writer) error {
		buffered := bufio.NewWriterSize(wantedWriter{w, p}, int(min(e.size+1, readSize)))
		return errors.Join(writeContent(buffered, p.stored.files, e), buffered.Flush())
	})
	err = errors.Join(err, dirtar.SetAttributes(safedir.Trusted, unfinished, e.mode, e.modifiedAt()))
	info, statErr := file.Stat()
	if err := errors.Join(err, statErr, file.Close(), p.checkUnwritten(e)); err != nil {
		return errors.Join(err, safedir.Trusted.Remove(unfinished))
	}
	p.examined[e.path] = stampOf(info)
	return safedir.Trusted.Rename(unfinished, p.root, e.path)
}

// finish gives a path its mode and time, and notes its stamp. That is from the look that finds the file unwritten; otherwise the service
// may have written it in between, which an audit finds out.
func (p *placement) finish(e entry) (err error) {
	info := p.unchanged[e.path]
	if info == nil {
		if info, err = p.root.Lstat(e.path); err != nil {
			return err
		}
	}
	now, isKept := p.stamps.files[e.path]
	if now.stamp, now.tag, now.isExact = stampFor(p.root, e, info), e.tag, true; !isKept {
		now.standing = audit.Audited
	}
	if err = p.checkUnwrittenAt(e, info); err == nil && e.kind != kindLink && (dirtar.KeptMode(info.Mode()) != e.mode || info.ModTime().UnixNano() != e.modified) {
		if err = dirtar.SetAttributes(p.root, e.path, e.mode, e.modifiedAt()); err == nil {
			info, err = p.root.Lstat(e.path)
		}
		if err == nil {
			now.stamp = stampFor(p.root, e, info)
		}
		if p.host.isShared() && now.standing == audit.Audited {
			now.standing = audit.Earlier
		}
	}
	if err == nil {
		p.stamps.files[e.path] = now
	}
	return err
}

// stampFor returns the stamp that is kept for a path.
func stampFor(root *safedir.Dir, e entry, info fs.FileInfo) stamp {
	switch e.kind {
	case kindPlain:
		return stampOf(info)
	case kindDatabase:
		return databaseStamp(root, e.path)
	default:
		return stamp{}
	}
}
