package sidecar

import (
	"net/http"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/durable"
	"github.com/stead-io/stead/internal/sqlite/dbpath"
	"github.com/stead-io/stead/nodesvc/fulldisk"
)

// databasesDir returns the directory below which the service has its databases.
func (c Config) databasesDir() string {
	pattern, _ := dbpath.ParsePattern(c.SQLite) // Validate has checked it
	return pattern.Root()
}

// checkDisk returns storage_full if the service has failed while its disk was full, and the request has changed nothing. A service
// reports a full disk as any other error of its database.
func (v *databaseVisit) checkDisk() error {
	if v.status != http.StatusInternalServerError || v.request.Key == nil || v.Replicated() {
		return nil
	}
	if free, size, err := durable.DiskSpace(v.keeper.pattern.pattern.Root()); err != nil || !fulldisk.IsFull(free, size) {
		return nil
	}
	return api.NewProblem(api.CodeStorageFull, "the service has failed, and the disk of its databases is full")
}
