package image

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/docker/cli/cli/config"
	"github.com/docker/cli/cli/config/configfile"
	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
)

const (
	// oldDockerName is that of a file that has only what config.json has below "auths". Podman still reads it.
	oldDockerName = ".dockercfg"
	// podmanHub is Podman's name for Docker Hub.
	podmanHub = "docker.io"
)

// loginFiles returns Docker's file, and then those of containers-auth.json(5).
func loginFiles() []string {
	home, _ := os.UserHomeDir() // without it, only the variables name files
	below := func(dir, name string) string {
		if dir == "" {
			return ""
		}
		return filepath.Join(dir, name)
	}
	return []string{
		below(cmp.Or(os.Getenv("DOCKER_CONFIG"), below(home, ".docker")), "config.json"),
		os.Getenv("REGISTRY_AUTH_FILE"),
		cmp.Or(below(os.Getenv("XDG_RUNTIME_DIR"), "containers/auth.json"), fmt.Sprintf("/run/containers/%d/auth.json", os.Getuid())),
		below(cmp.Or(os.Getenv("XDG_CONFIG_HOME"), below(home, ".config")), "containers/auth.json"),
		below(home, oldDockerName),
	}
}

// findLogins returns the different logins that the files have for a repository, and the errors of the files that it cannot use.
func findLogins(repository name.Repository) (logins []authn.AuthConfig, failures error) {
	for _, file := range loginFiles() {
		login, err := loginIn(file, repository)
		if err != nil {
			failures = errors.Join(failures, fmt.Errorf("cannot get a login from %s: %w", file, err))
		} else if login != (authn.AuthConfig{}) && !slices.Contains(logins, login) {
			logins = append(logins, login)
		}
	}
	return logins, failures
}

// loginIn returns zero if a file is missing, or has no login. It may run a credential helper.
func loginIn(file string, repository name.Repository) (authn.AuthConfig, error) {
	logins, err := readLogins(file)
	if err != nil {
		return authn.AuthConfig{}, err
	}
	for _, key := range loginKeys(logins, repository) {
		found, err := logins.GetAuthConfig(key)
		if err == nil && key == podmanHub { // Docker's library has looked for Docker's name instead
			found = logins.AuthConfigs[key]
		}
		login := authn.AuthConfig{Username: found.Username, Password: found.Password, IdentityToken: found.IdentityToken, RegistryToken: found.RegistryToken}
		if err != nil || login != (authn.AuthConfig{}) {
			return login, err
		}
	}
	return authn.AuthConfig{}, nil
}

func readLogins(file string) (*configfile.ConfigFile, error) {
	content, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return configfile.New(file), nil
	} else if err != nil {
		return nil, err
	}
	if filepath.Base(file) == oldDockerName {
		content = fmt.Appendf(nil, `{"auths": %s}`, content)
	}
	return config.LoadFromReader(bytes.NewReader(content))
}

// loginKeys returns the names under which a file may have a login, the most specific first. Podman can store one for each namespace.
func loginKeys(logins *configfile.ConfigFile, repository name.Repository) (keys []string) {
	hosts := []string{repository.RegistryStr()}
	if hosts[0] == name.DefaultRegistry {
		hosts = []string{podmanHub, authn.DefaultAuthKey}
	}
	for key := hosts[0] + "/" + repository.RepositoryStr(); strings.Contains(key, "/"); key = path.Dir(key) {
		_, hasLogin := logins.AuthConfigs[key]
		_, hasHelper := logins.CredentialHelpers[key]
		if hasLogin || hasHelper {
			keys = append(keys, key)
		}
	}
	return append(keys, hosts...)
}
