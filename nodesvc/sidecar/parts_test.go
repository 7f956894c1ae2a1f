package sidecar

import (
	"github.com/stead-io/stead/nodesvc/internal/hosting/perkey"
	"github.com/stead-io/stead/nodesvc/internal/state/audit"
	"github.com/stead-io/stead/nodesvc/internal/state/filewarnings"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite"
)

// These methods give tests the parts of a sidecar's mode. They panic if the mode has no such part.

func (s *Sidecar) store() *store {
	switch m := s.mode.(type) {
	case *memoryMode:
		return m.store
	case *sqliteMode:
		return m.store
	default:
		return m.(*perKeyMode).store
	}
}

func (s *Sidecar) audits() fileAudits {
	if m, isSQLite := s.mode.(*sqliteMode); isSQLite {
		return m.audits
	}
	return s.mode.(*perKeyMode).audits
}

// environment returns the variables of the command.
func (s *Sidecar) environment() []string {
	switch m := s.mode.(type) {
	case *memoryMode:
		return m.replicated.gateway.local.Environment()
	case *sqliteMode:
		return m.replicated.gateway.local.Environment()
	default:
		return m.(*hooksMode).gateway.local.Environment()
	}
}

func (s *Sidecar) state() *keystate.Store        { return s.store().state }
func (s *Sidecar) changes() *keyChanges          { return s.store().changes }
func (s *Sidecar) warnings() *filewarnings.List  { return s.audits().warnings }
func (s *Sidecar) auditor() *audit.Auditor       { return s.audits().auditor }
func (s *Sidecar) databases() *sqlite.Replicator { return s.mode.(*sqliteMode).files.databases }
func (s *Sidecar) programs() *perkey.Keeper      { return s.mode.(*perKeyMode).programs.keeper }
