package output

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/keyfile"
)

// AsKeys prints only the keys of a list, as --file reads them.
const AsKeys = "keys"

// Key returns the cell for an encoded key, and notes the key for -o keys.
func (t *Table) Key(encoded string) string {
	t.keys = append(t.keys, encoded)
	return KeyArgument(encoded)
}

// PrintKeys prints each of some encoded keys once, or nothing.
func (p *Printer) PrintKeys(keys []string) error {
	isHex, _ := p.command.Flags().GetBool("hex") // listsKeys has added it
	var lines bytes.Buffer
	seen := make(map[string]bool, len(keys))
	for _, encoded := range keys {
		key, err := api.DecodeKey(encoded)
		switch {
		case encoded == "":
			return api.NewProblem(api.CodeForbidden, "only operators see keys")
		case err != nil:
			return fmt.Errorf("cannot read the list of keys: %w", err)
		case seen[encoded]:
			continue
		case isHex:
			key = hex.AppendEncode(nil, key)
		case !keyfile.IsLine(key):
			return exit.WithAdvice(
				fmt.Errorf("key %s cannot be written as a line that --file would read back; nothing was printed", api.Truncate(encoded)),
				"add --hex, here and where the list is read; a prefix is then in hex too",
			)
		}
		seen[encoded] = true
		lines.Write(append(key, '\n'))
	}
	_, err := lines.WriteTo(p.Stdout())
	return err
}

// PrintableKey decodes a percent-encoded key if it is text that cannot confuse a terminal.
func PrintableKey(encoded string) string {
	key, err := api.DecodeKey(encoded)
	if err != nil || !utf8.Valid(key) || strings.ContainsFunc(string(key), func(r rune) bool { return !strconv.IsPrint(r) }) {
		return encoded
	}
	return string(key)
}

// PrintableKeys returns a list of encoded keys for a message.
func PrintableKeys(encoded []string) string {
	names := make([]string, len(encoded))
	for i, key := range encoded {
		names[i] = PrintableKey(key)
	}
	return strings.Join(names, ", ")
}

// KeyArgument returns a key as the commands about alarms accept it.
func KeyArgument(encoded string) string {
	text := PrintableKey(encoded)
	if (text != encoded || !strings.Contains(encoded, "%")) && !strings.HasPrefix(text, "-") {
		return text
	}
	key, _ := api.DecodeKey(encoded)
	return fmt.Sprintf("--hex %x", key)
}

// QuotedKey returns the key of a location in Go's quotes.
func QuotedKey(location api.Location) string {
	key, _ := hex.DecodeString(location.KeyHex)
	return fmt.Sprintf("%q", key)
}
