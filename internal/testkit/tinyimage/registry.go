package tinyimage

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"golang.org/x/crypto/bcrypt"

	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

// The login of a Registry.
const (
	User     = "ann"
	Password = "horse-staple"
)

const registryConfiguration = `version: 0.1
log: {level: error, accesslog: {disabled: true}}
storage: {filesystem: {rootdirectory: %[1]q}}
http: {addr: %[2]q, secret: test}
auth: {htpasswd: {realm: test, path: %[3]q}}
`

// Registry is Debian's docker-registry on loopback, with a login.
type Registry struct {
	*cluster.Process
	Address string
}

// StartRegistry starts a Registry, which ends with the test.
func StartRegistry(t testing.TB) *Registry {
	t.Helper()
	program, err := exec.LookPath("docker-registry")
	if err != nil {
		t.Skip("docker-registry is not installed")
	}
	dir, r := t.TempDir(), &Registry{Address: cluster.FreeAddress(t)}
	hash, err := bcrypt.GenerateFromPassword([]byte(Password), bcrypt.MinCost)
	check(t, err)
	logins, configuration := filepath.Join(dir, "logins"), filepath.Join(dir, "registry.yml")
	check(t, os.WriteFile(logins, fmt.Appendf(nil, "%s:%s\n", User, hash), 0o600))
	check(t, os.WriteFile(configuration, fmt.Appendf(nil, registryConfiguration, dir, r.Address, logins), 0o600))
	r.Process = cluster.Run(t, "registry", program, "serve", configuration)
	wait.NoError(t, func() error {
		response, err := http.Get("http://" + r.Address + "/")
		if err != nil {
			return err
		}
		return response.Body.Close()
	})
	return r
}

// Push stores an image or an index at a reference, with the login of a Registry.
func Push(t testing.TB, reference string, content remote.Taggable) {
	t.Helper()
	parsed, err := name.ParseReference(reference, name.StrictValidation)
	check(t, err)
	transport := new(http.Transport)
	defer transport.CloseIdleConnections()
	check(t, remote.Push(parsed, content, remote.WithAuth(&authn.Basic{Username: User, Password: Password}), remote.WithTransport(transport)))
}

// DockerConfig returns a value of the variable DOCKER_CONFIG, with what docker login stores for a registry.
func DockerConfig(t testing.TB, address, password string) string {
	t.Helper()
	dir, login := t.TempDir(), base64.StdEncoding.EncodeToString([]byte(User+":"+password))
	check(t, os.WriteFile(filepath.Join(dir, "config.json"), fmt.Appendf(nil, `{"auths": {%q: {"auth": %q}}}`, address, login), 0o600))
	return dir
}
