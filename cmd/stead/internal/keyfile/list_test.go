package keyfile

import (
	"strings"
	"testing"
)

func TestReadList(t *testing.T) {
	f := func(file, want string) {
		t.Helper()
		list, err := ReadList(strings.NewReader(file), false, 3)
		var got []string
		for _, listed := range list {
			if got = append(got, string(listed.Key)); listed.Doubt != "" {
				got[len(got)-1] += "?"
			}
		}
		if err != nil {
			got = []string{err.Error()[:min(len(want), len(err.Error()))]}
		}
		if strings.Join(got, "|") != want {
			t.Errorf("%q: %q, %v; want %s", file, got, err, want)
		}
	}
	f("\ufeffa\r\n\r\n b \ra\n", "a|b")
	f("\xff\xfea\x00\r\x00\n\x00\xfc\x00", "a|ü")
	f(`"a"`+"\n"+`"b,""c""";;`+"\n,,\n"+`""`, `a|b,"c"`)
	f("a,\nb;c\n# d", "a?|b;c?|# d?")
	f("m\xfcller\na\u00a0\n'b'", "m\xfcller?|a\u00a0?|'b'?")
	f("a\n"+`"b","c"`, "line 2 is not one cell")
	f(`a"b`+"\n"+`c,"d"`, `a"b?|c,"d"?`) // encoding/csv would refuse the one line, and cut the other
	f(`"a";"b"`, "line 1 is not one cell")
	f(`"a`, "line 1 is not one cell")
	f("a\nb\nc\nd", "it has more than 3 keys")
}

func TestIsHeading(t *testing.T) {
	for word, want := range map[string]bool{"key": true, "Tenant ID": true, "customers": true, "s": false, "acme": false, "tenant-1": false} {
		if IsHeading([]byte(word)) != want {
			t.Errorf("%q: want %v", word, want)
		}
	}
}

// What IsLine accepts, both readers return as it is.
func FuzzIsLine(f *testing.F) {
	for _, key := range []string{"acme", "ann@example.org", "a b", " a", "a,", `"a"`, "#a", "a\nb", "\ufeffa", "Müller", "a%20b", "a\r", "\xff"} {
		f.Add([]byte(key))
	}
	f.Fuzz(func(t *testing.T, key []byte) {
		if !IsLine(key) || len(key) > 1000 {
			return
		}
		line, err := NewReader(strings.NewReader(string(key)+"\n"), false).Next()
		list, listErr := ReadList(strings.NewReader(string(key)+"\n"), false, 1)
		if err != nil || listErr != nil || string(line.Key) != string(key) || len(list) != 1 || string(list[0].Key) != string(key) {
			t.Errorf("%q is read as %q and %+v: %v, %v", key, line.Key, list, err, listErr)
		}
	})
}
