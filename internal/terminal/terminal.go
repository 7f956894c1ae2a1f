// Package terminal keeps text from controlling a terminal, and from turning its line around.
//
// It knows no format. Its invariant: JSON keeps its meaning, because the escapes are those of JSON's strings.
package terminal

import (
	"fmt"
	"io"
	"os"
	"sync"
	"unicode"
	"unicode/utf8"

	"golang.org/x/term"
)

// IsControl reports whether a terminal may obey a character instead of showing it: C0, C1, the controls of the writing direction, and
// the separators of lines and paragraphs.
func IsControl(r rune) bool {
	return unicode.IsControl(r) || r > unicode.MaxLatin1 && unicode.In(r, unicode.Bidi_Control, unicode.Zl, unicode.Zp)
}

// Escape returns a text in which controls, except tabs and line feeds, are written as \u001b, and bytes that are not UTF-8 as \x9b.
func Escape(text []byte) []byte {
	var escaped []byte
	from := 0
	for i := 0; i < len(text); {
		r, size := utf8.DecodeRune(text[i:])
		switch {
		case r == utf8.RuneError && size == 1:
			escaped, from = fmt.Appendf(append(escaped, text[from:i]...), `\x%02x`, text[i]), i+size
		case IsControl(r) && r != '\t' && r != '\n':
			escaped, from = fmt.Appendf(append(escaped, text[from:i]...), `\u%04x`, r), i+size
		}
		i += size
	}
	if escaped == nil {
		return text
	}
	return append(escaped, text[from:]...)
}

// Writer escapes all that is written to it. Several goroutines may use it.
type Writer struct {
	to io.Writer

	mu      sync.Mutex
	partial []byte // the first bytes of a character
}

// NewWriter returns a Writer. The caller must flush it at the end.
func NewWriter(to io.Writer) *Writer { return &Writer{to: to} }

// Write implements io.Writer. A character may be split between two calls.
func (w *Writer) Write(part []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	text := part
	if len(w.partial) > 0 {
		text = append(w.partial, part...)
	}
	whole := len(text)
	for i := max(0, whole-utf8.UTFMax+1); i < whole; i++ {
		if !utf8.FullRune(text[i:]) {
			whole = i
		}
	}
	w.partial = append([]byte(nil), text[whole:]...)
	if _, err := w.to.Write(Escape(text[:whole])); err != nil {
		return 0, err
	}
	return len(part), nil
}

// Flush writes the bytes of a character that has not been completed.
func (w *Writer) Flush() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.partial) > 0 {
		_, _ = w.to.Write(Escape(w.partial)) // nothing follows that could report the error
		w.partial = nil
	}
}

// Raw returns what is below a Writer, for a program's own control sequences. It returns other writers as they are.
func Raw(to io.Writer) io.Writer {
	if w, escapes := to.(*Writer); escapes {
		return w.to
	}
	return to
}

// ForData returns the writer for bytes that must reach a file or a pipe unchanged. On a terminal they are still escaped.
func ForData(to io.Writer) io.Writer {
	if Is(to) {
		return to
	}
	return Raw(to)
}

// Is reports whether a writer leads to a terminal.
func Is(to io.Writer) bool {
	file, isFile := Raw(to).(*os.File)
	return isFile && term.IsTerminal(int(file.Fd()))
}

// Size returns the size of the terminal that a writer leads to, in characters; 0 if there is none.
func Size(to io.Writer) (width, height int) {
	if file, isFile := Raw(to).(*os.File); isFile {
		if width, height, err := term.GetSize(int(file.Fd())); err == nil {
			return width, height
		}
	}
	return 0, 0
}
