package programs

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
	"github.com/stead-io/stead/cmd/stead/internal/deploy"
	"github.com/stead-io/stead/cmd/stead/internal/setup"
	"github.com/stead-io/stead/internal/secrets"
)

// secretFinder returns a finder that leaves out each stead-secrets in the release, and knows their secrets and those of the command's cluster.
func (f *deployFlags) secretFinder(r *rollout) *secrets.Finder {
	files := setup.SecretFiles(cmp.Or(os.Getenv(connection.ClusterVariable), "."))
	if f.dir != "" {
		_ = fs.WalkDir(os.DirFS(f.dir), ".", func(name string, _ fs.DirEntry, _ error) error { // pack reports what it cannot read
			if path.Base(name) == setup.SecretsDir {
				files = append(files, setup.SecretFiles(filepath.Join(f.dir, path.Dir(name)))...)
			}
			return nil
		})
	}
	finder := secrets.NewFinder(files...)
	finder.Skip = func(name string) bool {
		if path.Base(name) != setup.SecretsDir {
			return false
		}
		r.session.Out.Say("left out %q: no tenant may read it. If an earlier release has it, see docs/operating/security.md#after-a-secret-has-leaked", name)
		return true
	}
	return finder
}

// checkWords returns an error if the command or a variable of the release has a secret.
func (f *deployFlags) checkWords(finder *secrets.Finder) error {
	if what := finder.In(strings.Join(slices.Concat(f.asked.Overrides.Entrypoint, f.asked.Command), " ")); what != "" {
		return fmt.Errorf("the command contains %s, which every tenant would get", what)
	}
	for _, variable := range f.asked.Env {
		if name, _, _ := strings.Cut(variable, "="); finder.In(variable) != "" {
			return fmt.Errorf("the variable %s contains %s, which every tenant would get", name, finder.In(variable))
		}
	}
	return nil
}

// Names of files that a developer rarely means to ship, and exceptions. A warning has namedMax of them.
var (
	privateName = regexp.MustCompile(`^(\.git|\.env(\..+)?)$`)
	exampleName = regexp.MustCompile(`\.(example|sample|template|dist)$`)
)

const namedMax = 10

// pack reads the files of the release, and names those that may be private.
func (f *deployFlags) pack(r *rollout, finder *secrets.Finder) (*deploy.Bundle, error) {
	isIgnored, err := deploy.ReadIgnored(f.dir)
	if err != nil {
		return nil, err
	}
	var private []string
	isSecret := finder.Skip
	finder.Skip = func(name string) bool {
		isLeftOut := isIgnored(name) || isSecret(name)
		if !isLeftOut && privateName.MatchString(path.Base(name)) && !exampleName.MatchString(name) {
			private = append(private, name)
		}
		if isLeftOut && path.Base(name) == ".env" { // some programs need it
			r.line.End()
			r.session.Out.Say("left out %q; the line !.env in %s would include it", name, deploy.IgnoreName)
		}
		return isLeftOut
	}
	bundle, err := deploy.Pack(r.session.Context(), f.dir, finder, func(bytes int64) { r.line.Draw(0, 1, output.Bytes(uint64(bytes))+" read") })
	if _, hasSecret := errors.AsType[*secrets.Found](err); hasSecret {
		return nil, fmt.Errorf("in %s, %w", f.dir, err)
	} else if err != nil {
		return nil, fmt.Errorf("cannot read %s: %w", f.dir, err)
	}
	if private = slices.Compact(slices.Sorted(slices.Values(append(private, finder.OtherKeys...)))); len(private) > 0 {
		r.line.End()
		r.session.Out.Say("warning: every tenant can read %s that may be private, such as %q; to leave files out, list them in %s",
			output.Plural(len(private), "path"), private[:min(len(private), namedMax)], filepath.Join(f.dir, deploy.IgnoreName))
	}
	return bundle, nil
}
