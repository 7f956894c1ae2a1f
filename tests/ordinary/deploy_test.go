//go:build e2e && linux

package ordinary

import (
	"fmt"
	"slices"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/stead-io/stead/internal/testkit/tinyimage"
	"github.com/stead-io/stead/tests/internal/images"
)

const (
	programName = "notes"
	// imageShared is SHARED in an image.
	imageShared = "/app"
	// versionPath has the number of an image's version.
	versionPath = "/version"
	// imageStepMax is stepMax for commands that may move all of an image, such as a deploy or a rebuild.
	imageStepMax = 10 * time.Minute
)

// image says how to build and deploy a program as a container image.
type image struct {
	needs  []string // further commands that must be installed
	data   string   // the volume that is DATA
	config v1.Config
	build  func(*images.Builder)
	flags  []string // for stead deploy
	kills  int      // how often TestLifeOfImages kills the key's node; 0: once
}

// repository has the versions of a program's image, in Debian's registry with a login.
type repository struct {
	t        *testing.T
	program  program
	registry *tinyimage.Registry
	login    string   // the variable for stead deploy
	layers   [][]byte // that all versions have
	first    string   // the reference of the first version
}

// newRepository builds and pushes the first version. It returns nil for a program without an image.
func newRepository(t *testing.T, p program, shared string) *repository {
	if p.image == nil {
		return nil
	}
	foundingTurn.Lock()
	defer foundingTurn.Unlock()
	b := images.NewBuilder(t)
	p.image.build(b)
	b.EndLayer()
	b.CopyTo(shared, imageShared)
	r := &repository{t: t, program: p, registry: tinyimage.StartRegistry(t), layers: b.Layers()}
	r.login = "DOCKER_CONFIG=" + tinyimage.DockerConfig(t, r.registry.Address, tinyimage.Password)
	r.first = r.push(1)
	return r
}

// push returns the reference of a new version, which differs from the others in its last layer.
func (r *repository) push(version int) string {
	i := r.program.image
	config := i.config
	config.Env = slices.Concat(config.Env, []string{"DATA=" + i.data, "SHARED=" + imageShared})
	last := tinyimage.Layer(r.t, tinyimage.File(versionPath[1:], fmt.Sprint(version)))
	reference := fmt.Sprintf("%s/%s:%d", r.registry.Address, programName, version)
	tinyimage.Push(r.t, reference, tinyimage.New(r.t, config, append(slices.Clone(r.layers), last)...))
	return reference
}

// deploy deploys the first version, and gives it to new keys.
func (s *site) deploy(r *repository) {
	s.image, s.variables = r.program.image, []string{r.login}
	args := []string{"deploy", programName, "--image", r.first}
	if r.program.health != "" {
		args = append(args, "--health", r.program.health)
	}
	s.mustStead(append(args, s.image.flags...)...)
	s.mustStead("programs", "default", programName)
}
