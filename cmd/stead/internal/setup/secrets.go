package setup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/stead-io/stead/cmd/stead/internal/setup/plan"
	"github.com/stead-io/stead/cmd/stead/internal/setup/spec"
	"github.com/stead-io/stead/internal/archive"
	"github.com/stead-io/stead/internal/durable"
	"github.com/stead-io/stead/internal/pki"
	"github.com/stead-io/stead/internal/secrets"
	"github.com/stead-io/stead/internal/textfile"
)

// Init writes stead.toml and new secrets to a directory. given has further files for SecretsDir. It overwrites nothing.
func Init(path string, s *spec.Spec, given map[string]string) error {
	d, text := &Directory{Spec: s, path: path}, s.Format()
	if len(text) > spec.SizeMax {
		return fmt.Errorf("%s would have more than %d bytes", spec.FileName, spec.SizeMax)
	}
	for _, name := range []string{spec.FileName, SecretsDir} {
		if _, err := os.Lstat(d.Path(name)); err == nil {
			return fmt.Errorf("%s exists, and a cluster may need it: edit %s, or use another directory", d.Path(name), spec.FileName)
		}
	}
	if err := os.Mkdir(d.secret(""), 0o700); err != nil {
		return err
	}
	err := d.makeSecrets(given)
	if err == nil {
		err = durable.WriteFile(d.Path(spec.FileName), text)
	}
	if err != nil {
		return errors.Join(err, os.RemoveAll(d.secret(""))) // this call has made them, and nothing uses them
	}
	return nil
}

func (d *Directory) makeSecrets(given map[string]string) error {
	if err := durable.WriteFile(d.secret(".gitignore"), []byte("*\n")); err != nil {
		return err
	}
	files := map[string]string{sealKeyName: fmt.Sprintf("%x\n", secrets.New())}
	maps.Copy(files, given)
	for name, content := range files {
		if err := durable.WriteFile(d.secret(name), []byte(content)); err != nil {
			return err
		}
	}
	if _, err := archive.CreateKey(d.secret(archiveKeyName)); err != nil {
		return err
	}
	if err := pki.Init(d.secret(""), "stead", pki.DaysCADefault, time.Now()); err != nil {
		return err
	}
	return d.renewOperator(true)
}

// SecretFiles returns the files in the SecretsDir of a directory, or of a stead.toml, except those that are meant for the services.
func SecretFiles(path string) (files []string) {
	d := newDirectory(path)
	entries, _ := os.ReadDir(d.secret("")) // there may be none
	for _, entry := range entries {
		if !strings.HasSuffix("."+entry.Name(), "."+VariablesName) {
			files = append(files, d.secret(entry.Name()))
		}
	}
	return files
}

// borrow takes the secrets that this directory lacks from a machine of the cluster, which has all except the root's key.
func (s *surveyor) borrow(ctx context.Context) error {
	there := s.dir.secretPaths()
	s.dir.borrowed = map[string]string{}
	for _, m := range s.dir.Machines {
		maps.DeleteFunc(there, func(here, _ string) bool { _, err := s.dir.read(here); return !errors.Is(err, fs.ErrNotExist) })
		ca, _ := s.dir.read(s.dir.secret(pki.CAName))
		if kept, isKept := s.input.Facts[m.Name].Kept(plan.CAPath); len(there) == 0 || !isKept || ca != nil && !plan.IsSameCA(string(ca), kept) {
			continue
		}
		output, err := s.fleet.run(ctx, m.Name, plan.Call(append([]string{"contents"}, slices.Collect(maps.Values(there))...)...), nil)
		if err != nil {
			return fmt.Errorf("cannot read the secrets on %s: %w", m.Name, err)
		}
		contents := plan.ParseContents(output)
		for here, path := range there {
			if content, has := contents[path]; has {
				s.dir.borrowed[here] = content
			}
		}
	}
	return nil
}

// secretPaths returns where the machines have the secrets, by their paths here.
func (d *Directory) secretPaths() map[string]string {
	there := map[string]string{d.secret(pki.CAName): plan.CAPath, d.secret(sealKeyName): plan.SealKeyPath}
	for _, service := range d.Services() {
		l := plan.Layout{Spec: service}
		there[d.secret(l.SecretName(archiveKeyName))] = l.Path(plan.ArchiveKeyPath)
		there[d.secret(l.SecretName(VariablesName))] = l.Path(plan.VariablesPath)
		for name, section := range service.Sections {
			for _, setting := range section {
				if path := d.Path(setting.Get()); setting.IsCopied && filepath.Dir(path) == d.secret("") {
					there[path] = cmp.Or(there[path], l.CopyPath(name, setting.Name)) // a service that is new has no copy yet
				}
			}
		}
	}
	return there
}

// read returns a secret, or a file that a setting names.
func (d *Directory) read(path string) ([]byte, error) {
	if content, isBorrowed := d.borrowed[path]; isBorrowed {
		return []byte(content), nil
	}
	return ReadFile(path, FileSizeMax)
}

// layout reads the secrets and the files that settings name. It never makes a secret again: the cluster could not use it.
func (d *Directory) layout() (*plan.Layout, error) {
	l := &plan.Layout{Spec: d.Spec, Copies: map[string]string{}}
	err := cmp.Or(d.readSecret(pki.CAName, &l.CA), d.readSecret(sealKeyName, &l.SealKey))
	if len(d.Sections[spec.Archive]) > 0 {
		err = cmp.Or(err, d.readSecret(archiveKeyName, &l.ArchiveKey))
	}
	if err != nil {
		return nil, fmt.Errorf("%w; restore %s from your copy, or see docs/operating/security.md", err, SecretsDir)
	}
	if err := cmp.Or(d.readVariables(l), d.readCopies(l)); err != nil {
		return nil, err
	}
	for _, service := range d.Added {
		added := &plan.Layout{Spec: service, CA: l.CA, Copies: map[string]string{}}
		if err := d.readAdded(added); err != nil {
			return nil, err
		}
		l.Layouts = append(l.Layouts, added)
	}
	return l, nil
}

// readAdded reads the files of an added service.
func (d *Directory) readAdded(l *plan.Layout) (err error) {
	if name := l.SecretName(archiveKeyName); len(l.Sections[spec.Archive]) > 0 {
		if err := d.readSecret(name, &l.ArchiveKey); err != nil {
			return fmt.Errorf("%w; for a new archive, run stead archive keygen %s and keep a copy elsewhere; otherwise restore it from your copy", err, d.secret(name))
		}
	}
	l.Servers, err = serversOf(l.Spec)
	return cmp.Or(err, d.readVariables(l), d.readCopies(l))
}

func (d *Directory) readSecret(name string, text *string) error {
	content, err := d.read(d.secret(name))
	if err == nil {
		content, err = textfile.Decode(content)
	}
	if *text = string(content); err != nil {
		return fmt.Errorf("cannot read the secret %s: %w", name, err)
	}
	return nil
}

func (d *Directory) readVariables(l *plan.Layout) error {
	file := l.SecretName(VariablesName)
	if err := d.readSecret(file, &l.Variables); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	variables, err := plan.ParseVariables(l.Variables)
	if _, isBorrowed := d.borrowed[d.secret(file)]; err != nil && !isBorrowed {
		return fmt.Errorf("%s: %w", d.secret(file), err)
	}
	passed := l.Sections[spec.Node].Find("env")
	for _, name := range passed.Values {
		if _, isSet := variables[name]; !isSet && !strings.Contains(name, "=") {
			return spec.Mistake(passed.Line, "env: %s has no line %s=VALUE", d.secret(file), name)
		}
	}
	return nil
}

func (d *Directory) readCopies(l *plan.Layout) error {
	for _, section := range l.Sections {
		for _, setting := range section {
			if !setting.IsCopied {
				continue
			}
			content, err := d.read(d.Path(setting.Get()))
			if err != nil {
				return spec.Mistake(setting.Line, "%s: %w", setting.Name, err)
			}
			l.Copies[setting.Get()] = string(content)
		}
	}
	return nil
}

// modified returns when one of the directory's files was last written, or zero.
func (d *Directory) modified(name string) time.Time {
	info, err := os.Stat(d.Path(name))
	if err != nil {
		return time.Time{}
	}
	return info.ModTime()
}
