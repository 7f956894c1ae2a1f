package keydir

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"github.com/stead-io/stead/internal/dirtar"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/filestat"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/localdirs"
)

const patience = filestat.Patience

// readPath adds to the cut what is at a path.
func (c *cut) readPath(name string, found sighting) error {
	base, suffix := dirstore.SplitBeside(name)
	isBeside := suffix != "" && c.events.databaseAt(base) != nil && found.info != nil && found.info.Mode().IsRegular()
	v := &version{Path: name}
	switch {
	case name == ".":
		return nil
	case found.info == nil && c.awaitsClose(name):
		c.wait(name, found.mark)
		return nil
	case found.info == nil || isBeside || found.info.Mode()&(fs.ModeSocket|fs.ModeNamedPipe) != 0:
	case len(name) > dirstore.PathMax:
		return &localdirs.Refusal{Path: name, Reason: fmt.Errorf("its path has more than %d bytes", dirstore.PathMax), Remedy: remedyExclude}
	case found.info.Mode().IsRegular():
		return c.readFile(name, found)
	case found.info.IsDir() && found.info.Mode()&0o500 != 0o500:
		return &localdirs.Refusal{Path: name, Reason: errors.New("it is a directory that its owner cannot read or enter"), Remedy: remedyExclude}
	case found.info.IsDir():
		v.Kind = dirstore.KindDirectory
		v.Mode = dirtar.KeptMode(found.info.Mode())
		v.Modified = found.info.ModTime().UnixNano()
		var err error
		if v.Attributes, err = c.findings.attributesAt(name, found, c.findings.entryAt(name)); err != nil {
			return err
		}
	case found.info.Mode()&fs.ModeSymlink != 0:
		var err error
		if v.Target, err = c.readLink(name); err != nil {
			return err
		}
		v.Kind = dirstore.KindLink
	default:
		return &localdirs.Refusal{Path: name, Reason: errors.New("it is a device"), Remedy: remedyExclude}
	}
	if v.Kind != dirstore.KindDirectory {
		c.tree.unwatch(name)
	}
	c.loseDatabase(name)
	if c.baseline.writers[name] != nil { // its file may turn up at another path
		c.findings.taken[name] |= markMapped
	}
	delete(c.baseline.writers, name)
	c.baseline.notes.change(name, func(n *fileNote) {
		n.restsAt = filestat.Stamp{}
		n.isOpaque = false
	})
	c.findings.release(name)
	c.set(v, c.findings.entryAt(name), found.mark)
	return nil
}

// readLink returns the target of a symbolic link as it is stored.
func (c *cut) readLink(name string) (string, error) {
	target, err := c.tree.root.Readlink(name)
	if err != nil {
		return "", err
	}
	if len(target) > dirstore.PathMax {
		return "", &localdirs.Refusal{Path: name, Reason: fmt.Errorf("its target has more than %d bytes", dirstore.PathMax), Remedy: remedyExclude}
	}
	stored := c.host.Local.StoredTarget(c.tree.path, target)
	isUnchanged := stored == c.baseline.index.Entries[name].Target
	if c.findings.keepsLinksAsText() && !isUnchanged {
		return target, nil
	}
	return stored, nil
}

// checkLinks returns a localdirs.Refusal if the cut has a symbolic link lead to outside. One link can change where all others lead.
func (c *cut) checkLinks() error {
	hasChanged := false
	for name, v := range c.findings.next {
		hasChanged = hasChanged || v.Target != c.baseline.index.Entries[name].Target
	}
	if !hasChanged || c.findings.keepsLinksAsText() {
		return nil
	}
	before := func(name string) dirstore.Entry { return c.baseline.index.Entries[name].Entry }
	now := c.findings.entryAt
	for name := range c.findings.eachPath {
		if err := c.budget.checkWanted(); err != nil {
			return err
		}
		target := now(name).Target
		if target != "" && dirstore.LeadsOutside(c.tree.path, name, now) && !dirstore.LeadsOutside(c.tree.path, name, before) {
			target = strings.Replace(target, dirstore.RootMark, cmp.Or(c.host.Local.Config.Alias, c.tree.path), 1)
			return &localdirs.Refusal{Path: name, Reason: fmt.Errorf("it is a symbolic link to %s, outside of the key's directory", target), Remedy: remedyExclude}
		}
	}
	return nil
}

func (c *cut) readFile(name string, found sighting) error {
	if isOutside, err := c.hasLinkOutside(name, found); isOutside || err != nil {
		return err
	}
	isDatabase, err := c.isDatabase(name, found)
	if err == nil && isDatabase {
		isDatabase, err = c.readDatabase(name, found)
	}
	if err != nil || isDatabase {
		return err
	}
	c.loseDatabase(name)
	return c.readPlain(name, found)
}
