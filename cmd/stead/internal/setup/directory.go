// Package setup makes machines equal to a stead.toml, through the user's ssh. It owns the I/O: the directory of that file with its
// secrets, and the sessions on the machines. Package spec reads the file, and package plan decides what to do.
package setup

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/durable"
	"github.com/stead-io/stead/cmd/stead/internal/setup/plan"
	"github.com/stead-io/stead/cmd/stead/internal/setup/spec"
)

// SecretsDir is the directory beside stead.toml that git ignores.
const SecretsDir = "stead-secrets"

// Files in SecretsDir, beside the CA and the operator's certificate.
const (
	VariablesName   = "service.env"
	CredentialsName = "archive.credentials"
	sealKeyName     = "seal.key"
	archiveKeyName  = "archive.key"
	recordName      = "applied.json"
)

// FileSizeMax is the maximum size in bytes of a secret, and of a file that a setting names.
const FileSizeMax = 1 << 20

// Directory is a directory with a stead.toml.
type Directory struct {
	*spec.Spec
	path   string
	record record
}

// record is what apply remembers, because the file no longer has it after an edit.
type record struct {
	Founded  bool           `json:"founded"`
	Cluster  api.ClusterID  `json:"cluster,omitempty"`
	Rebuilds bool           `json:"rebuilds,omitempty"` // an apply with --new-cluster has not ended
	Machines []spec.Machine `json:"machines"`           // that may have something of the cluster
	Members  []spec.Machine `json:"members"`
}

// Open reads a directory, or that of a stead.toml. The caller checks the settings if it needs them.
func Open(path string) (*Directory, error) {
	d := newDirectory(path)
	content, err := ReadFile(d.Path(spec.FileName), spec.SizeMax)
	if err != nil {
		return nil, err
	}
	if d.Spec, err = spec.Parse(content); err != nil {
		return nil, err
	}
	if content, err = ReadFile(d.secret(recordName), FileSizeMax); err == nil {
		err = json.Unmarshal(content, &d.record)
	}
	for _, m := range d.record.Machines {
		err = cmp.Or(err, m.Validate())
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("cannot read %s: %w", d.secret(recordName), err)
	}
	return d, nil
}

func newDirectory(path string) *Directory {
	if filepath.Base(path) == spec.FileName {
		path = filepath.Dir(path)
	}
	return &Directory{path: path}
}

// Path returns the path of a file that stead.toml names.
func (d *Directory) Path(name string) string {
	if filepath.IsAbs(name) {
		return name
	}
	return filepath.Join(d.path, name)
}

func (d *Directory) secret(name string) string { return filepath.Join(d.path, SecretsDir, name) }

// Control returns the addresses of the members, separated by commas.
func (d *Directory) Control() string { return plan.Addresses(d.members()) }

func (d *Directory) members() []spec.Machine {
	if len(d.record.Members) > 0 {
		return d.record.Members
	}
	return d.Founders()
}

func (d *Directory) saveRecord() error {
	content, err := json.MarshalIndent(d.record, "", "  ")
	if err != nil {
		return err
	}
	return durable.WriteFile(d.secret(recordName), append(content, '\n'))
}

// ReadFile reads a regular file of limited size.
func ReadFile(path string, sizeMax int64) ([]byte, error) {
	if info, err := os.Stat(path); err == nil && (!info.Mode().IsRegular() || info.Size() > sizeMax) {
		return nil, fmt.Errorf("%s is not a file of at most %d bytes", path, sizeMax)
	}
	return os.ReadFile(path)
}
