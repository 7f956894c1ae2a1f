package output

import "testing"

func TestShellLine(t *testing.T) {
	f := func(want string, words ...string) {
		t.Helper()
		if got := ShellLine(words); got != want {
			t.Errorf("ShellLine(%q) = %s, want %s", words, got, want)
		}
	}
	f(`/bin/stead node --listen 127.0.0.1:7500`, "/bin/stead", "node", "--listen", "127.0.0.1:7500")
	f(`stead --keys 'path:/kv/{key}'`, "stead", "--keys", "path:/kv/{key}")
	f(`'/my data/it'\''s' ''`, "/my data/it's", "")
}
