//go:build linux

package compat

import (
	"os/exec"
	"runtime"
	"strings"
	"testing"

	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

// imageSeen is what clients saw of a cluster whose keys run the second of two images.
type imageSeen struct{ Programs []any }

// The start of each response of the two images. The second has a whiteout for the draft.
const (
	firstImage  = "first\na draft\n"
	secondImage = "second\n"
)

// TestRebuildWithImages has new machines take the layers from the recorded archive. Then it rolls back, which needs those of the first image.
func TestRebuildWithImages(t *testing.T) {
	t.Parallel()
	forReleases(t, tier.Size(shortReleases, releasesFrom(level15Release)), "image-stopped", func(t *testing.T, s *sidecars) {
		s.rebuild()
		s.compare("after a rebuild")
		s.stead("keys", "create", "new")
		same(t, "the volume of a new key", secondImage+"from the image\n", string(s.request("GET", "/new/lines", "")))

		s.stead("programs", "rollback", "notes", "--yes")
		want := strings.Replace(s.want.Lines["early"], secondImage, firstImage, 1)
		wait.For(t, "the first image", func() bool { return string(s.request("GET", "/early/lines", "")) == want })
	})
}

// TestUpgradeLeavesImagesAsTheyAre: neither an upgrade nor a deploy turns --like-docker on in a cluster from before that flag.
func TestUpgradeLeavesImagesAsTheyAre(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	forReleases(t, []string{level15Release}, "image-stopped", func(t *testing.T, s *sidecars) {
		s.startAll()
		deploy := func(wantsLikeDocker bool, flags ...string) string {
			t.Helper()
			said, err := exec.Command(s.binary, append([]string{"deploy", "notes", "--control", s.control.address}, flags...)...).CombinedOutput()
			if err != nil {
				t.Fatalf("%v: %s", err, said)
			}
			releases := get(t, s.control.address, "/v1/programs")["programs"].([]any)[0].(object)["releases"].([]any)
			same(t, "like_docker", wantsLikeDocker, releases[len(releases)-1].(object)["like_docker"] == true)
			return string(said)
		}
		deploy(false, "--reset")
		if said := deploy(true, "--like-docker"); !strings.Contains(said, "stored without its HEALTHCHECK") {
			t.Error(said)
		}
	})
}

// needImages skips a test on a machine that cannot run the recorded images.
func needImages(t *testing.T) {
	t.Helper()
	if runtime.GOARCH != "amd64" {
		t.Skip("the recorded images need amd64")
	}
	if _, err := exec.LookPath("bwrap"); err != nil {
		t.Skip("bubblewrap is not installed")
	}
}

// compareImages checks the releases, with their layers and settings.
func (s *sidecars) compareImages(when string) {
	s.t.Helper()
	same(s.t, when+", programs", s.want.Image.Programs, get(s.t, s.control.address, "/v1/programs")["programs"])
}
