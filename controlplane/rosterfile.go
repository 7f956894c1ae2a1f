package controlplane

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/durable"
)

const rosterName = "proxies.json"

// rosterFile lists the proxies in a member's data directory, if a service has mode none. A proxy that is cut off goes on serving while all members
// restart, so drains must still know of it afterwards.
type rosterFile struct {
	path   string
	logger *slog.Logger
	saved  []api.RosterEntry
}

func newRosterFile(dir string, logger *slog.Logger) *rosterFile {
	return &rosterFile{path: filepath.Join(dir, rosterName), logger: logger}
}

func (f *rosterFile) load() (proxies []api.RosterEntry) {
	content, err := os.ReadFile(f.path)
	if err == nil {
		err = json.Unmarshal(content, &proxies)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		f.logger.Warn("cannot read the list of proxies; drains wait only for those that send beats from now on", "error", err)
		return nil
	}
	return proxies
}

// save writes the file if proxies have come, gone or moved.
func (f *rosterFile) save(roster []api.RosterEntry) {
	proxies := []api.RosterEntry{}
	for _, proxy := range roster {
		if proxy.Status != api.ProxyDraining { // it is about to stop
			proxies = append(proxies, api.RosterEntry{ID: proxy.ID, Address: proxy.Address, Admin: proxy.Admin, Status: api.ProxyUp})
		}
	}
	if f.saved != nil && slices.Equal(proxies, f.saved) {
		return
	}
	content, _ := json.Marshal(proxies) // no field can fail
	if err := durable.WriteFile(f.path, content); err != nil {
		f.logger.Warn("cannot save the list of proxies", "error", err)
		return
	}
	f.saved = proxies
}

// keep saves each new roster until ctx ends.
func (f *rosterFile) keep(ctx context.Context, holder *rosterHolder, local *localReplica) {
	for {
		changed, applied := holder.RosterChanged(), local.Changed()
		needsFile := slices.ContainsFunc(local.Cluster().All(), func(s *fsm.State) bool { return s.Settings.State == api.StateNone })
		if roster := holder.Roster(); roster != nil && needsFile {
			f.save(roster.Proxies)
		}
		if needsFile && holder.Roster() != nil { // until then, the state may get a service that needs it
			applied = nil
		}
		select {
		case <-changed:
		case <-applied:
		case <-ctx.Done():
			return
		}
	}
}
