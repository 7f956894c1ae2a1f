package fsm

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/clusterinfo"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/internal/control/fsm/tenants"
)

var testDigest = strings.Repeat("ab", 32)

func imageRelease(settings api.ImageSettings) api.NewRelease {
	image := &api.Image{Name: "notes:1", ID: testDigest, Architecture: "arm64", Layers: []api.Layer{{Digest: testDigest, Size: 1}}, Settings: settings}
	return api.NewRelease{Program: "p", Share: 100, Image: image, Pieces: []string{testDigest}}
}

func nodeFor(architecture string, boot uint64) ringstate.Register {
	r := onDisk("n1", 1, 'a', boot).Registration.WithKind(api.KindPerKey)
	r.Meta[api.MetaDeploy], r.Meta[api.MetaImages] = "true", architecture
	r.Meta[api.MetaLikeDocker] = "true"
	return ringstate.Register{Registration: r}
}

func TestImagesNeedTheirNodesAndLevel(t *testing.T) {
	h := managed(t, 2)
	stage := tenants.StageRelease{NewRelease: imageRelease(api.ImageSettings{Command: []string{"app"}, Port: 80, Volumes: []string{}})}
	h.must(nodeFor("", 1))
	h.refuse(api.CodeUnsupported, stage)
	h.must(nodeFor("amd64", 2))
	h.refuse(api.CodeUnsupported, stage)
	h.must(nodeFor("arm64", 3))
	h.must(stage)
	h.refuse(api.CodeServiceMismatch, nodeFor("", 4))
	h.refuse(api.CodeServiceMismatch, nodeFor("amd64", 4))
	h.must(nodeFor("arm64", 4))

	stage.Pieces = append(stage.Pieces, testDigest)
	h.refuse(api.CodeInvalid, stage)
}

func TestImageReleasesKeepOverrides(t *testing.T) {
	h := managed(t, 2)
	h.must(nodeFor("arm64", 1))
	// f deploys, and expects the command, the user, the port and the volumes after a snapshot, or a text in the refusal.
	f := func(asked api.NewRelease, change func(*api.NewRelease), want string) {
		t.Helper()
		asked.Program, asked.Share = "p", 100
		change(&asked)
		program, _ := h.state.Tenants().Programs().Program("p")
		if _, result := h.state.Preview(tenants.StageRelease{NewRelease: asked}); result.Problem != nil {
			problem := result.Problem
			if h.refuse(api.CodeInvalid, tenants.StageRelease{NewRelease: asked}); !strings.Contains(problem.Detail+problem.Next, want) {
				t.Fatalf("got %v; %s, want %q", problem, problem.Next, want)
			}
			return
		}
		h.must(tenants.StageRelease{NewRelease: asked})
		state, err := DecodeState(bytes.NewReader(encode(t, h.state)))
		if err != nil {
			t.Fatal(err)
		}
		release := state.Tenants().Programs().Programs[0].Release(program.Newest + 1)
		h.must(tenants.ChangeRelease{Program: "p", Release: release.Number, Change: release.Change, Do: api.ActivateRelease})
		settings := release.ImageSettings()
		if got := fmt.Sprintf("%v %s %d %#v", release.Command, settings.User, settings.Port, settings.Volumes); got != want {
			t.Fatalf("got %q, want %q", got, want)
		}
	}
	type n = api.NewRelease
	same := func(*n) {}
	bare := imageRelease(api.ImageSettings{Entrypoint: []string{"init"}, Command: []string{"serve"}, User: "root"})
	whole := imageRelease(api.ImageSettings{Command: []string{"new"}, User: "app", Port: 8080, Volumes: []string{"/srv"}})

	f(n{Command: []string{"app"}}, func(r *n) { r.Overrides.Port = 80 }, "add --image")
	f(imageRelease(api.ImageSettings{}), same, "no command")
	f(bare, same, "add --port with")
	f(bare, func(r *n) { r.Overrides.Port = 80 }, "add --volume with")
	f(whole, func(r *n) { r.Own = &[]string{"uploads"} }, "--own is for")
	f(whole, func(r *n) { r.Command = []string{"{release}/app"} }, "in the image")
	f(bare, func(r *n) { r.Overrides = api.ImageSettings{Port: 80, Volumes: []string{}} }, "[init serve] root 80 []string{}")
	f(n{}, func(r *n) { r.Overrides.Volumes = []string{"/srv/a", "/b"} }, `[init serve] root 80 []string{"/srv/a", "/b"}`)
	f(n{Command: []string{"debug"}}, same, `[init debug] root 80 []string{"/srv/a", "/b"}`)
	f(whole, same, `[debug] app 80 []string{"/srv/a", "/b"}`)
	f(n{}, func(r *n) { r.Overrides.Entrypoint = []string{"sh"} }, `[sh] app 80 []string{"/srv/a", "/b"}`)
	f(n{Reset: true}, same, "has the volume /b")
	f(n{Reset: true, Force: true}, same, `[new] app 8080 []string{"/srv"}`)
	f(n{Pieces: []string{testDigest}}, same, "add --force")
	f(n{Pieces: []string{testDigest}, Force: true}, same, "does not keep the command")
	f(n{Pieces: []string{testDigest}, Force: true, Command: []string{"app"}}, same, "[app]  0 []string(nil)")
	f(whole, same, "add --force")
}

// foundedAt returns a cluster of today's level with a node for images.
func foundedAt(t *testing.T, level int) *script {
	h := &script{t: t, state: New()}
	settings := testSettings()
	settings.State = api.StateManaged
	h.must(Bootstrap{Cluster: testCluster, Settings: settings, Level: level})
	h.must(Level{Level: api.LevelSupported})
	h.must(nodeFor("arm64", 1))
	return h
}

func servingImage() api.NewRelease {
	return imageRelease(api.ImageSettings{Command: []string{"app"}, Port: 80, Volumes: []string{}})
}

func TestLikeDockerIsTheDefaultOfNewClusters(t *testing.T) {
	for level, byDefault := range map[int]bool{clusterinfo.ImageLevel: false, clusterinfo.LikeDockerLevel: true} {
		h := foundedAt(t, level)
		f := func(program string, given *bool, want bool) {
			t.Helper()
			asked := servingImage()
			asked.Program, asked.LikeDocker, asked.Reset = program, given, true
			h.must(tenants.StageRelease{NewRelease: asked})
			staged, _ := h.state.Tenants().Programs().Program(program)
			release := staged.Release(staged.Newest + 1)
			h.must(tenants.ChangeRelease{Program: program, Release: release.Number, Change: release.Change, Do: api.ActivateRelease})
			if release.LikeDocker != want {
				t.Errorf("founded at level %d, release %d of %s has %v", level, release.Number, program, release.LikeDocker)
			}
		}
		f("p", nil, byDefault)
		f("p", new(!byDefault), !byDefault)
		f("p", nil, !byDefault)
		restored, err := DecodeState(bytes.NewReader(encode(t, h.state)))
		if err != nil {
			t.Fatal(err)
		}
		h.state = restored
		f("other", nil, byDefault)
	}
}

func TestLikeDockerNeedsItsNodesAndLevel(t *testing.T) {
	older := func(boot uint64) ringstate.Register {
		r := nodeFor("arm64", boot)
		delete(r.Registration.Meta, api.MetaLikeDocker)
		return r
	}
	h := foundedAt(t, clusterinfo.LikeDockerLevel)
	h.must(older(2))
	h.refuse(api.CodeUnsupported, tenants.StageRelease{NewRelease: servingImage()})
	h.must(nodeFor("arm64", 3))
	h.must(tenants.StageRelease{NewRelease: servingImage()})
	h.refuse(api.CodeServiceMismatch, older(4))
	h.refuse(api.CodeInvalid, tenants.StageRelease{Program: "files", Share: 100, Command: []string{"app"}, LikeDocker: new(true)})

	checked := servingImage()
	for _, check := range []string{"", "a\x00", strings.Repeat("a", api.ReleaseCommandMax+1)} {
		checked.Image.HealthCheck = []string{check}
		h.refuse(api.CodeInvalid, tenants.StageRelease{NewRelease: checked})
	}
	checked.Image.HealthCheck, checked.Image.HealthCheckTimeout = []string{"check"}, -1
	h.refuse(api.CodeInvalid, tenants.StageRelease{NewRelease: checked})
	checked.Image.HealthCheck, checked.Image.HealthCheckTimeout = nil, 1
	h.refuse(api.CodeInvalid, tenants.StageRelease{NewRelease: checked})
}
