package image

import (
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
)

func TestHealthCheck(t *testing.T) {
	f := func(shell []string, want string, test ...string) {
		t.Helper()
		got := healthCheckOf(v1.Config{Shell: shell, Healthcheck: &v1.HealthConfig{Test: test}})
		if got == nil || strings.Join(got, "|") != want {
			t.Errorf("%q: got %#v, want %q", test, got, want)
		}
	}
	f(nil, "curl|-f", "CMD", "curl", "-f")
	f(nil, "/bin/sh|-c|curl -f", "CMD-SHELL", "curl -f")
	f([]string{"bash", "-ec"}, "bash|-ec|curl -f", "CMD-SHELL", "curl -f")
	for _, none := range [][]string{nil, {"NONE"}, {"CMD"}, {"CMD", ""}, {"HTTP", "/up"}} {
		f(nil, "", none...)
	}
}
