package perkey

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"path/filepath"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/dirtar"
	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/internal/secrets"
	"github.com/stead-io/stead/nodesvc/internal/hosting/program"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/localdirs"
	"github.com/stead-io/stead/nodesvc/internal/supervision/process"
)

// checkTemplate only logs a secret: that must stop new keys, but not the node with its other keys.
func checkTemplate(dir string, logger *slog.Logger) error {
	if dir == "" {
		return nil
	}
	err := secrets.NewFinder().Write(io.Discard, dir)
	if _, hasSecret := errors.AsType[*secrets.Found](err); hasSecret {
		logger.Error("no key can be created, because the template contains a secret of Stead", "template", dir, "error", err)
	} else if err != nil {
		return fmt.Errorf("cannot use the template %s: %w", dir, err)
	}
	return nil
}

// template makes the directories of new keys from Settings.Template.
type template struct {
	config   *Config
	programs *program.Host
	roster   *roster
}

// create gives the key of an activation its first files, and a value. nil stands for that of the default program.
func (t *template) create(a *activation, force bool, value []byte) error {
	from := t.programs.NewScratch()
	if value == nil {
		value = t.config.Releases.Default(a.key)
	}
	if err := t.config.checkHasProgram(a.key, value); err != nil {
		return err
	}
	defer t.programs.Discard(from, a.key)
	err := t.copyTo(from)
	if err == nil && t.config.Template != "" {
		err = secrets.NewFinder().Write(io.Discard, from) // the copy, because the template may change meanwhile
		if err == nil && !force {
			err = t.programs.ReadArchive(from, func(archive io.Reader) error { return localdirs.CheckTemplate(archive, a.key, t.templatePaths()...) })
		}
	}
	if problem, isProblem := errors.AsType[*api.Problem](err); isProblem {
		return problem
	} else if keydir.IsFull(err) {
		return keydir.ErrFull
	} else if secret, hasSecret := errors.AsType[*secrets.Found](err); hasSecret {
		return api.NewProblem(api.CodeStateUnusable, "cannot use the template of keys: %v", secret)
	} else if err != nil {
		t.config.Logger.Error("cannot copy the template", "error", err)
		return api.NewProblem(api.CodeStateUnusable, "cannot copy the template of keys; the node's log says why")
	}
	if err := a.files.replace(from, keydir.Import{}, keydir.Cut{Value: value}); err != nil {
		return err
	}
	t.roster.forgive(a.key)
	return nil
}

// copyTo makes a directory with the files of a new key.
func (t *template) copyTo(dir string) error {
	if err := safedir.Trusted.Mkdir(dir, 0o700); err != nil || t.config.Template == "" {
		return err
	}
	return t.programs.ReadArchive(t.config.Template, func(archive io.Reader) error { return dirtar.Extract(archive, dir) })
}

// templatePaths returns the paths by which a program may have known the template, and that are not those of its copies.
func (t *template) templatePaths() []string {
	given, _ := filepath.Abs(t.config.Template)
	real, _ := filepath.EvalSymlinks(given)
	return slices.DeleteFunc([]string{given, real}, func(path string) bool { return path == "" || t.config.Sandbox && path == process.SandboxData })
}
