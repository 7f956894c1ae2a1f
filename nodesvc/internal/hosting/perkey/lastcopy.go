package perkey

import (
	"errors"
	"io/fs"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/keysettings"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/localdirs"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/place"
)

// storeLastCopy replicates the key's directory if the store has lost it by damage. It comes before all other work on the key, so that no
// command takes the key for a new one. After an error the files stay, or are set aside if they can never be replicated.
func (c *cutter) storeLastCopy() (err error) {
	if !c.shared.dirs.Local.IsLastCopy(c.slot, c.key) {
		return nil
	}
	defer func() { c.dir = nil }()
	c.dir, err = c.shared.dirs.OpenLastCopy(c.slot, c.key)
	if err != nil {
		return problemOf(err)
	}
	err = c.cutWith(c.activation.held, keydir.Cut{Value: c.lostSettings()}).err
	if err == nil {
		c.dir.Sleep()
		c.config.Logger.Warn("the store had lost a key, which continues with the files that its program has left", "key", string(c.key))
		return nil
	}
	c.dir.Close()
	c.config.Logger.Error("cannot store the last copy of a key's files", "key", string(c.key), "error", err)
	if errors.As(err, new(*localdirs.Refusal)) {
		return c.shared.dirs.Remove(c.slot, c.key, place.Leftovers{})
	}
	return problemOf(err)
}

// lostSettings returns the settings for a key whose own are lost, or nil. They have the life of its directory, so the key keeps its hosts.
func (c *cutter) lostSettings() []byte {
	settings := keysettings.Settings{Program: c.config.Node.Restrictions.Programs().Default()}
	if life := c.shared.dirs.Local.LifeAt(c.shared.dirs.Local.BaseOf(c.slot, c.key)); life != api.LifeUnnamed {
		settings.Life = life
	}
	isEmpty := settings.Program == "" && settings.Life == ""
	if _, err := c.config.Store.Value(c.slot, c.key); !errors.Is(err, fs.ErrNotExist) || isEmpty {
		return nil
	}
	return settings.Encode(c.key)
}
