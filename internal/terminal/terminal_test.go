package terminal

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"
	"unicode/utf8"
)

func TestEscape(t *testing.T) {
	f := func(text, want string) {
		t.Helper()
		if got := string(Escape([]byte(text))); got != want {
			t.Errorf("%q: %q, want %q", text, got, want)
		}
	}
	f("", "")
	f("a\tb\né שלום 👩\u200d💻 \ufffd", "a\tb\né שלום 👩\u200d💻 \ufffd")
	f("\x1b[2J\r\a\x7f", `\u001b[2J\u000d\u0007\u007f`)
	f("a\u009b2J\x9b2J", `a\u009b2J\x9b2J`)
	f("\u202egpj\u2066\u061c\u2028.exe", `\u202egpj\u2066\u061c\u2028.exe`)
}

// FuzzWriter: no control arrives, wherever a text is split, and JSON keeps its meaning.
func FuzzWriter(f *testing.F) {
	for at := range 12 {
		f.Add("é\u202e💻\u009b\xe2\x80", uint(at))
	}
	f.Fuzz(func(t *testing.T, text string, at uint) {
		var out bytes.Buffer
		w := NewWriter(&out)
		at %= uint(len(text) + 1)
		_, _ = w.Write([]byte(text[:at]))
		_, _ = w.Write([]byte(text[at:]))
		w.Flush()
		isObeyed := func(r rune) bool { return IsControl(r) && r != '\t' && r != '\n' }
		if got := out.String(); got != string(Escape([]byte(text))) || !utf8.ValidString(got) || strings.ContainsFunc(got, isObeyed) {
			t.Errorf("%q split at %d: %q", text, at, got)
		}
		encoded, _ := json.Marshal(text)
		var decoded string
		if err := json.Unmarshal(Escape(encoded), &decoded); err != nil || utf8.ValidString(text) && decoded != text {
			t.Errorf("%q in JSON: %q, %v", text, decoded, err)
		}
	})
}

func TestDataStayAsTheyAre(t *testing.T) {
	var out bytes.Buffer
	if _, _ = ForData(NewWriter(&out)).Write([]byte("\x1b\xff")); out.String() != "\x1b\xff" {
		t.Errorf("%q", &out)
	}
}
