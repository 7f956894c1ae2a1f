package process

import (
	"os"
	"path/filepath"
	"testing"
)

// TestOnlyAppends looks at the descriptors of all members.
func TestOnlyAppends(t *testing.T) {
	f := func(redirections string, want bool) {
		t.Helper()
		path := filepath.Join(t.TempDir(), "log")
		p, _ := startStray(t, `: >"$0"; exec `+redirections, path)
		info, err := os.Stat(path)
		if err != nil {
			t.Fatal(err)
		}
		if isSo, mayMap := p.OnlyAppends(info); isSo != want || mayMap {
			t.Errorf("%s: %v, %v", redirections, isSo, mayMap)
		}
	}
	f(`3>>"$0" 4<"$0" 5>"$0.other"`, true)
	f(`3>>"$0" 4<>"$0"`, false)
	f(`3>"$0"`, false)
	f(`3<"$0"`, false)
}
