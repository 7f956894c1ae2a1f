package keydir

import (
	"math/rand/v2"

	"github.com/stead-io/stead/nodesvc/internal/state/audit"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/filestat"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/localdirs"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
)

// version is what a cut has found at a path.
type version struct {
	dirstore.Entry // of kind none: nothing
	stamp          filestat.Stamp
	standing       audit.Standing // unaudited, unless the file has only moved
	basePath       string         // of the stored entry whose pages it changes
	doubt          string         // why its difference from those pages may be no write
	// accept is called when the store has this version. It may be nil.
	accept func()
	// stageLate is nil once the commit has its pages, see growing.go.
	stageLate func() (isSame bool)

	hashes        []uint64       // of a plain file
	isOverwritten bool           // and it lacks some of its former bytes
	lags          bool           // only its end was read
	isUpload      bool           // and nothing but its upload can have overwritten the rest
	accessed      int64          // its time of access
	restsAt       filestat.Stamp // zero: it does not rest
	restsBriefly  bool           // only until the end of the cut
	database      databaseVersion
}

// findings are what the passes of a cut have found so far, above the baseline, and the ids and pages of these files.
type findings struct {
	how      *Cut
	local    *localdirs.Set
	tree     *tree
	events   *events
	baseline *baseline

	taken  map[string]mark     // all marks so far
	next   map[string]*version // what the cut has found
	inUse  map[string]bool     // databases that have gone while the program had them open
	commit *keystate.Commit
	claims map[keystate.FileID]string
	lastID keystate.FileID
	wholes []keystate.FileID // of the stored files that the cut replaces with what may be half of them
}

// kindAt returns what the cut has at a path so far.
func (f *findings) kindAt(name string) dirstore.Kind {
	if name == "." {
		return dirstore.KindDirectory
	}
	return f.entryAt(name).Kind
}

func (f *findings) entryAt(name string) dirstore.Entry {
	if v := f.next[name]; v != nil {
		return v.Entry
	}
	return f.baseline.index.Entries[name].Entry
}

func (f *findings) stampAt(name string) filestat.Stamp {
	if v := f.next[name]; v != nil {
		return v.stamp
	}
	return f.baseline.stamps.Files[name].Stamp
}

// eachPath yields the paths that the cut has so far, and some that it has not.
func (f *findings) eachPath(yield func(string) bool) {
	for name := range f.baseline.index.Entries {
		if !yield(name) {
			return
		}
	}
	for name := range f.next {
		if _, isStored := f.baseline.index.Entries[name]; !isStored && !yield(name) {
			return
		}
	}
}

// differs reports whether the index has something else at the path of a version.
func (f *findings) differs(v *version) bool {
	old, existed := f.baseline.index.Entries[v.Path]
	if !existed {
		return v.Kind != dirstore.KindNone
	}
	return v.Entry != old.Entry
}

// isInPlace reports whether a file is the one that the store has at its path. The inode alone does not tell: a new file often gets that of
// one that was just removed.
func (f *findings) isInPlace(v *version, base dirstore.Entry) bool {
	return base.Path == v.Path && f.baseline.stamps.Files[v.Path].Inode == v.stamp.Inode && f.taken[v.Path]&markNamed == 0
}

// continues reports whether a plain file is in place, and has not shrunk.
func (f *findings) continues(v *version, base dirstore.Entry) bool {
	return f.isInPlace(v, base) && base.Kind == dirstore.KindPlain && v.Size >= base.Size
}

// set replaces what the cut has at a path. The pass counts as one that has found a change also if the path has only had events of one:
// it may have changed and changed back.
func (c *cut) set(v *version, before dirstore.Entry, m mark) {
	exists := v.Kind != dirstore.KindNone || before.Kind != dirstore.KindNone
	differs := exists && v.Entry != before
	c.progress.isChanged = c.progress.isChanged || m&markChanged != 0 || differs
	c.findings.next[v.Path] = v
	c.findings.taken[v.Path] |= markPolled
}

// release frees the id that a path has in the cut.
func (f *findings) release(name string) {
	if v := f.next[name]; v != nil && v.ID != keystate.Index && f.claims[v.ID] == name {
		delete(f.claims, v.ID)
		f.commit.Unset(v.ID)
	}
}

// setContent has the commit change the pages of a version, and gives it a new tag if they differ from those of base.
func (f *findings) setContent(v *version, base dirstore.Entry, changes keystate.Changes) error {
	differs, err := f.commit.Set(v.ID, changes)
	if differs || v.Size != base.Size || v.Kind != base.Kind {
		v.Tag = rand.Uint64()
	}
	return err
}

// form returns that of the index after the cut. Only an import takes a directory out of the sandbox.
func (f *findings) form() byte {
	if f.keepsLinksAsText() {
		return dirstore.FormImage
	}
	staysSandboxed := f.baseline.isSandboxed() && f.how.Origin == (dirstore.Origin{})
	if f.local.Config.Alias != "" || staysSandboxed {
		return dirstore.FormSandboxed
	}
	return dirstore.FormPlain
}

// keepsLinksAsText reports whether the index has dirstore.FormImage after the cut. Only an import ends that.
func (f *findings) keepsLinksAsText() bool {
	staysText := f.baseline.index.Form == dirstore.FormImage && f.how.Origin == (dirstore.Origin{})
	return f.how.LinksAreText || staysText
}
