package nodeadvice

import (
	"os/exec"
	"testing"

	"github.com/stead-io/stead/api"
)

// TestRegisterStatic: a shell passes the URL and the body on unchanged, whatever the node has said about itself.
func TestRegisterStatic(t *testing.T) {
	f := func(member string, node api.Registration, wantBody string) {
		t.Helper()
		command := RegisterStatic(member, node, "/")
		got, err := exec.Command("sh", "-c", `curl() { printf '%s\n' "$@"; }; `+command).Output()
		if want := member + "/v1/nodes\n-d\n" + wantBody + "\n"; err != nil || string(got) != want {
			t.Errorf("%s gives curl\n%s%v\nwant\n%s", command, got, err, want)
		}
	}
	f("http://127.0.0.1:7400", Example.WithDefaults(), `{"id":"web1","address":"127.0.0.1:8000","lease":"none","check":{"http":"/"}}`)
	cache := api.Registration{ID: "a", Address: "[::1]:1", OnDown: api.OnDownReset, Meta: map[string]string{"owner": "Ann's $(team)"}}
	f("http://[::1]:7400", cache,
		`{"id":"a","address":"[::1]:1","on_down":"reset","lease":"none","check":{"http":"/"},"meta":{"owner":"Ann's $(team)"}}`)
}
