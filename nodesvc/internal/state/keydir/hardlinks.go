package keydir

import (
	"cmp"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/stead-io/stead/nodesvc/internal/state/keydir/filestat"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/localdirs"
)

// seeLinks adds the other names of files that have hard links: an event has only the name by which a file was opened.
func (c *cut) seeLinks() error {
	wanted := make(map[uint64]mark)
	left := make(map[uint64]mark) // the file has lost a name, by which it may have been written
	for name, found := range c.survey.seen {
		inode := c.findings.stampAt(name).Inode
		hasLeft := found.info == nil || filestat.StampOf(found.info).Inode != inode
		if hasLeft && c.findings.entryAt(name).Links != 0 {
			left[inode] |= found.mark | markPolled
		}
		if found.info != nil && found.info.Mode().IsRegular() && filestat.NamesOf(found.info) > 1 {
			wanted[filestat.StampOf(found.info).Inode] |= found.mark
		}
	}
	if len(wanted)+len(left) == 0 {
		return nil
	}
	for _, name := range slices.Collect(c.findings.eachPath) {
		inode := c.findings.stampAt(name).Inode
		m, isWanted := wanted[inode]
		if !isWanted && left[inode] == 0 {
			continue
		}
		if err := c.see(name, (m|left[inode])&^markNamed); err != nil {
			return err
		}
		info := c.survey.seen[name].info
		isStillLinked := info != nil && filestat.StampOf(info).Inode == inode && filestat.NamesOf(info) > 1
		if isWanted || isStillLinked {
			c.survey.links[inode] = max(c.survey.links[inode], c.findings.entryAt(name).Links)
		}
	}
	for inode := range wanted {
		c.survey.links[inode] = cmp.Or(c.survey.links[inode], rand.Uint64())
	}
	return nil
}

// hasLinkOutside reports whether a file has a name by which writes have no events. The program gets a moment to remove that name.
func (c *cut) hasLinkOutside(name string, found sighting) (bool, error) {
	now := filestat.StampOf(found.info)
	switch {
	case c.how.Program == nil || filestat.NamesOf(found.info) <= c.survey.inodes[now.Inode]:
		return false, nil
	case time.Since(time.Unix(0, now.Changed)).Abs() > patience:
		return true, &localdirs.Refusal{Path: name, Reason: errors.New("it has a hard link outside of the key's directory"), Remedy: "copy files instead of linking them"}
	}
	c.wait(name, found.mark)
	return true, nil
}
