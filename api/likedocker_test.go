package api

import "testing"

func TestHealthCheckOfRelease(t *testing.T) {
	f := func(change func(*Release), wantsCheck bool, wantObstacle string) {
		t.Helper()
		r := Release{LikeDocker: true, Image: &Image{HealthCheck: []string{"check"}, Exposed: []int{80, 443}}, Overrides: ImageSettings{Port: 80}}
		change(&r)
		if (r.HealthCheck() != nil) != wantsCheck || r.HealthCheckObstacle() != wantObstacle {
			t.Errorf("got %q, and the obstacle %q", r.HealthCheck(), r.HealthCheckObstacle())
		}
	}
	f(func(*Release) {}, true, "")
	f(func(r *Release) { r.Image.Exposed = nil }, true, "")
	f(func(r *Release) { r.Overrides.Port = 8080 }, false, "--port")
	f(func(r *Release) { r.Overrides.Entrypoint = []string{} }, false, "--entrypoint")
	f(func(r *Release) { r.Health = "/up" }, false, "")
	f(func(r *Release) { r.LikeDocker = false }, false, "")
	f(func(r *Release) { r.Image.HealthCheck = []string{} }, false, "")
}
