package program

import (
	"slices"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/annexkey"
	"github.com/stead-io/stead/internal/nodecall/releasecall"
)

// Placeholders in a command and its variables.
const (
	portPart   = "{port}"
	socketPart = "{socket}"
	dataPart   = "{data}"
	keyPart    = "{key}"
)

// Mentions reports whether the command or a variable has a placeholder.
func (r Recipe) Mentions(placeholder string) bool {
	return slices.ContainsFunc(slices.Concat(r.Command, r.Env), func(word string) bool { return releasecall.HasPlaceholder(word, placeholder) })
}

// HasSocket reports whether the program may listen on a Unix socket.
func (r Recipe) HasSocket() bool { return r.Mentions(socketPart) }

// CheckKey returns an error if a key cannot stand in a command. A shell, or the program's parser of flags, would read more into it.
func (r Recipe) CheckKey(key []byte) error {
	if releasecall.IsPieceKey(key) {
		return releasecall.ErrReserved
	} else if annexkey.Is(key) {
		return api.NewProblem(api.CodeBadKey, "the key is reserved for usage and logs")
	}
	isPlain := func(c rune) bool {
		return c == '-' || c == '_' || c == '.' || c == '@' || '0' <= c && c <= '9' || 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z'
	}
	if r.Mentions(keyPart) && (key[0] == '-' || key[0] == '.' || strings.ContainsFunc(string(key), func(c rune) bool { return !isPlain(c) })) {
		return api.NewProblem(api.CodeBadKey, "the command has %s, so a key has only letters, digits and -_.@, and does not begin with - or .", keyPart)
	}
	return nil
}

// newReplacer replaces placeholders by their values, and those with doubled braces by themselves.
func newReplacer(pairs ...string) *strings.Replacer {
	for _, placeholder := range releasecall.Placeholders {
		pairs = append(pairs, "{"+placeholder+"}", placeholder)
	}
	return strings.NewReplacer(pairs...)
}
