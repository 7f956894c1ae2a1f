package dataplane

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync/atomic"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/durable"
	"github.com/stead-io/stead/internal/routetable"
)

// The list is in the file services.json of the data directory. Each added service has its ring and its hosts in services/NAME.
const (
	listFileName    = "services.json"
	servicesDirName = "services"
)

// serviceDisk keeps the list of services in the data directory. A cluster with one service and no routes needs no file.
type serviceDisk struct {
	dir   string // empty: nothing is saved
	saved atomic.Pointer[api.ServiceList]
}

// dirOf returns the directory of an added service, or "" if nothing is saved.
func (d *serviceDisk) dirOf(name string) string {
	if d.dir == "" {
		return ""
	}
	return filepath.Join(d.dir, servicesDirName, name)
}

// load returns the saved list, which is empty if there is no file.
func (d *serviceDisk) load() (list api.ServiceList, err error) {
	if d.dir == "" {
		return list, nil
	}
	content, err := os.ReadFile(filepath.Join(d.dir, listFileName))
	if errors.Is(err, fs.ErrNotExist) {
		return list, nil
	}
	if err == nil {
		err = json.Unmarshal(content, &list)
	}
	if err = cmp.Or(err, checkList(list)); err != nil {
		return api.ServiceList{}, fmt.Errorf("cannot read %s: %w", filepath.Join(d.dir, listFileName), err)
	}
	return list, nil
}

// store replaces the saved list, and deletes the files of the services that it lacks.
func (d *serviceDisk) store(list api.ServiceList) error {
	if err := d.write(list); err != nil {
		return fmt.Errorf("cannot save the list of services: %w", err)
	}
	d.saved.Store(&list)
	return d.deleteOthers(list)
}

func (d *serviceDisk) write(list api.ServiceList) error {
	if d.dir == "" {
		return nil
	}
	path := filepath.Join(d.dir, listFileName)
	if routetable.New(list).IsSingle() {
		return os.RemoveAll(path)
	}
	content, err := json.Marshal(list)
	if err = cmp.Or(err, os.MkdirAll(d.dir, 0o700)); err != nil {
		return err
	}
	return durable.WriteFile(path, content)
}

func (d *serviceDisk) deleteOthers(list api.ServiceList) (err error) {
	entries, _ := os.ReadDir(d.dirOf("")) // there is none without a data directory, or before the second service
	for _, entry := range entries {
		if list.Find(entry.Name()) == nil {
			err = errors.Join(err, os.RemoveAll(d.dirOf(entry.Name())))
		}
	}
	return err
}

// has reports whether a list is the saved one.
func (d *serviceDisk) has(list api.ServiceList) bool {
	return d.hasListOf(list.Services[0].Cluster) && d.saved.Load().Digest == list.Digest
}

// hasListOf reports whether the saved list is that of a cluster. Only then may the cluster's ring be saved: the next process would take a
// ring without a list for the only service.
func (d *serviceDisk) hasListOf(cluster api.ClusterID) bool {
	saved := d.saved.Load()
	return saved != nil && saved.Services[0].Cluster == cluster
}
