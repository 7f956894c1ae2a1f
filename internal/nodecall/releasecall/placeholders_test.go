package releasecall

import (
	"slices"
	"strings"
	"testing"
)

func TestKeepShellVariables(t *testing.T) {
	f := func(word, want string) {
		t.Helper()
		if got := KeepShellVariables([]string{word}); got[0] != want {
			t.Errorf("%s becomes %s, want %s", word, got[0], want)
		}
	}
	f("${data}/{data}/${key}${key}", "${{data}}/{data}/${{key}}${{key}}")
	f("${a:-${port}}", "${a:-${{port}}}")
	f("${{data}} ${DATA} ${other} $ {key}", "${{data}} ${DATA} ${other} $ {key}")
}

func TestOverrides(t *testing.T) {
	f := func(variables string, want ...string) {
		t.Helper()
		var got []string
		for _, override := range Overrides(strings.Fields(variables)) {
			got = append(got, override.Name)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s overrides %v, want %v", variables, got, want)
		}
	}
	f("DB_PORT=5432 port=1 TMPDIR={data}")
	f("PORT={socket} DATA={data}/db HOME={data} STEAD_KEY={key}")
	f("PORT=3000 PORT={port}")
	f("PORT={port} PORT=", "PORT")
	f("PORT=${{port}} DATA={release} HOME=/root STEAD_KEY=a STEAD_SIDECAR=b", "PORT", "DATA", "HOME", "STEAD_KEY", "STEAD_SIDECAR")
}
