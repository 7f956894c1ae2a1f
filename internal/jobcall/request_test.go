package jobcall

import (
	"testing"

	"github.com/stead-io/stead/api"
)

func TestHostOf(t *testing.T) {
	settings := api.Settings{Keys: []string{"header:X-Tenant", "host:{key}.example.test"}}
	for key, want := range map[string]string{"acme": "acme.example.test", "Acme": "localhost", "a b": "localhost", "a\r\nb": "localhost"} {
		if got := HostOf(settings, []byte(key)); got != want {
			t.Errorf("%q has the host %q, want %q", key, got, want)
		}
	}
	if got := HostOf(api.Settings{Keys: settings.Keys[:1]}, []byte("acme")); got != "localhost" {
		t.Errorf("without a rule for hosts: %q", got)
	}
}
