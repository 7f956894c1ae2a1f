package main

import (
	"bytes"
	"encoding/hex"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/keyfile"
)

// outputKeys prints only the keys of a list, as --file reads them.
const outputKeys = "keys"

// listsKeys gives a command -o keys. Its tables get their keys through table.key.
func (o *clientFlags) listsKeys(command *cobra.Command) *cobra.Command {
	if command.Flag("hex") == nil {
		command.Flags().Bool("hex", false, "with -o keys: print the keys in hex")
	}
	if command.Annotations == nil {
		command.Annotations = make(map[string]string)
	}
	command.Annotations[outputKeys] = "yes"
	o.outputFlag.Usage = "table or json; for a list of keys also keys: one on each line, as --file reads them"
	return command
}

// key returns the cell for an encoded key, and notes the key for -o keys.
func (t *table) key(encoded string) string {
	t.keys = append(t.keys, encoded)
	return keyArgument(encoded)
}

// printKeys prints each of some encoded keys once, or nothing.
func (p *printer) printKeys(keys []string) error {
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
			return advisedError{
				fmt.Errorf("key %s cannot be written as a line that --file would read back; nothing was printed", api.Truncate(encoded)),
				"add --hex, here and where the list is read; a prefix is then in hex too",
			}
		}
		seen[encoded] = true
		lines.Write(append(key, '\n'))
	}
	_, err := lines.WriteTo(p.stdout())
	return err
}
