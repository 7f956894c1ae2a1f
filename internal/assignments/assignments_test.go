package assignments

import (
	"fmt"
	"strings"
	"testing"
)

// describe returns the assignments of a text, and the numbers of its invalid lines after an exclamation mark.
func describe(d Dialect, text string) string {
	var parts []string
	for a, err := range d.Parse(text) {
		if err != nil {
			parts = append(parts, fmt.Sprint("!", a.Line))
		} else {
			parts = append(parts, strings.TrimPrefix(a.Section+"/", "/")+a.Name+"="+a.Value)
		}
	}
	return strings.Join(parts, "|")
}

// TestDialects has the texts about which the dialects disagree.
func TestDialects(t *testing.T) {
	f := func(text, dotEnv, systemd, settings, credentials string) {
		t.Helper()
		wanted := []string{dotEnv, systemd, settings, credentials}
		for i, d := range []Dialect{DotEnv, Systemd, Settings, Credentials} {
			if got := describe(d, text); got != wanted[i] {
				t.Errorf("%q in dialect %d: got %q, want %q", text, i+1, got, wanted[i])
			}
		}
	}
	f("# a=b\n\u00a0\n A = $B${C} ", "A=$B${C}", "A=$B${C}", "A=$B${C}", "A=$B${C}")
	f("A=1 # c", "A=1", "A=1 # c", "A=1", "A=1")
	f("A= # c", "A=", "A=# c", "A=", "A=# c")
	f(";A=1", "!1", "", ";A=1", "")
	f("export A=1", "A=1", "!1", "export A=1", "A=1")
	f("a-b=1\na.b=2", "!1|a.b=2", "!1|!2", "a-b=1|a.b=2", "a-b=1|a.b=2")
	f(`A="1\n\$"`, "A=1\n$", `A=1\n$`, `A=1\n\$`, `A=1\n\$`)
	f(`A=C:\dir`, `A=C:\dir`, "A=C:dir", `A=C:\dir`, `A=C:\dir`)
	f(`A="1";`, "!1", "A=1;", "!1", "A=1")
	f("A='1\n2'\nB", "A=1\n2|!3", "A=1\n2|!3", "!1|!2|!3", "A='1|!2|!3")
	f("A=1\\\nB=2\\", `A=1\|B=2\`, "A=1B=2", `A=1\|B=2\`, `A=1\|B=2\`)
	f("[ p ] # c\nA=1", "!1|A=1", "!1|A=1", "!1|A=1", "p/A=1")
}

func TestParseValue(t *testing.T) {
	f := func(text, want string) {
		t.Helper()
		if got, err := Unquote(text); err != nil || got != want {
			t.Errorf("%q: got %q, %v, want %q", text, got, err, want)
		}
	}
	f("", "")
	f(" # none", "")
	f(" a#b ", "a#b")
	f("#a", "#a")
	f(" a b # c # d", "a b")
	f(` "a # b" # c`, "a # b")
	f(` '"a"'`, `"a"`)
	f(`it's`, "it's")
}

func FuzzParse(f *testing.F) {
	f.Add("[a]\nexport A='1\n2' # c\nB=\"\\\"\"\\\n\\")
	f.Fuzz(func(t *testing.T, text string) {
		lines := strings.Split(text, "\n")
		for _, d := range []Dialect{DotEnv, Systemd, Settings, Credentials} {
			for a, err := range d.Parse(text) {
				if err == nil && !strings.Contains(strings.Join(lines[a.Line-1:], "\n"), "="+a.Written) {
					t.Errorf("%q has no %+v", text, a)
				}
			}
		}
	})
}
