package keys

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
	"github.com/stead-io/stead/cmd/stead/internal/commands/keys/lives"
	"github.com/stead-io/stead/cmd/stead/internal/keyfile"
)

const keysDeleteLong = `Delete the state, alarms, limits and hosts of keys, on all replicas. Only a backup or the archive brings the state back. If a
key has a program of its own, that is stopped. If an alarm of a key is being sent, the command waits for its response.

A key that has neither state nor alarms is reported, and the exit code is 1. After any other failure the command stops.`

// deletedKeysMax is how many keys one command deletes.
const deletedKeysMax = 100_000

// keysDeleteFlags are the flags of stead keys delete.
type keysDeleteFlags struct {
	yes, isHex, erase bool
	file              string
	lifeFlag
}

func keysDeleteCommand(o *connection.Flags) *cobra.Command {
	f := &keysDeleteFlags{}
	command := &cobra.Command{
		Use: "delete {KEY... | --file FILE}", Short: "Delete keys, with their state and alarms", Long: keysDeleteLong + keysEraseLong, RunE: o.Run(f.run),
		Example: "  stead keys delete acme\n  stead keys delete acme --erase\n  stead keys delete --file cancelled.txt --yes", ValidArgsFunction: cobra.NoFileCompletions,
	}
	command.Flags().BoolVar(&f.yes, "yes", false, "do not ask for confirmation")
	command.Flags().BoolVar(&f.erase, "erase", false, "wait until no node and no archive has a byte of the keys' state or usage")
	command.Flags().BoolVar(&f.isHex, "hex", false, "the keys are in hex")
	command.Flags().StringVar(&f.file, "file", "", "`file` with a key on each line; -: the standard input")
	f.lifeFlag.add(command)
	return command
}

func (f *keysDeleteFlags) run(s *connection.Session, args []string) error {
	keys, err := f.keys(s, args)
	if err != nil {
		return err
	}
	what := output.Plural(len(keys), "key")
	if len(keys) == 1 {
		what = "key " + output.PrintableKey(keys[0])
	} else if s.HasIdempotencyKey || s.Command.Flags().Changed("check-change") {
		return exit.Usage("--idempotency-key and --check-change are for one key")
	} else if f.life != nil {
		return exit.Usage("--life is for one key")
	}
	if f.erase && lives.HasProgramPerKey(s) {
		s.Out.Say("an erasure also removes the usage of %s and of former owners, whether or not you have billed it: see stead keys usage", what)
	}
	if err := cli.Confirm(s.Command, fmt.Sprintf("Delete the state and the alarms of %s?", what), f.yes); err != nil {
		return err
	}
	if f.erase {
		return eraseKeys(s, keys, f.life)
	}
	deleted, failure := f.deleteEach(s, keys)
	return errors.Join(failure, s.Out.Print(map[string]any{"keys": deleted}, func(t *output.Table) {
		for _, key := range deleted {
			t.Add(key.Result, output.PrintableKey(key.Key))
		}
	}))
}

// keys returns the encoded keys, each once.
func (f *keysDeleteFlags) keys(s *connection.Session, args []string) (keys []string, err error) {
	if (f.file == "") == (len(args) == 0) {
		return nil, exit.Usage("give either keys or --file")
	}
	if keys, err = cli.EncodeKeyArguments(args, f.isHex); f.file != "" {
		keys, err = f.readKeys(s)
	}
	seen := make(map[string]bool)
	return slices.DeleteFunc(keys, func(key string) bool {
		defer func() { seen[key] = true }()
		return seen[key]
	}), err
}

// readKeys reads the whole file first, so that nothing is deleted if one of its lines is not a key.
func (f *keysDeleteFlags) readKeys(s *connection.Session) (keys []string, err error) {
	input := s.Command.InOrStdin()
	if f.file != "-" {
		file, err := os.Open(f.file)
		if err != nil {
			return nil, fmt.Errorf("cannot read keys: %w", err)
		}
		defer file.Close()
		input = file
	}
	for lines := keyfile.NewReader(input, f.isHex); len(keys) <= deletedKeysMax; {
		line, err := lines.Next()
		if err == nil && !f.isHex {
			err = checkDoubtful(s, line)
		}
		switch {
		case errors.Is(err, io.EOF) && len(keys) == 0:
			return nil, fmt.Errorf("%s has no keys", f.file)
		case errors.Is(err, io.EOF):
			return keys, nil
		case err != nil:
			return nil, fmt.Errorf("cannot read keys from %s: %w; nothing was deleted", f.file, err)
		}
		keys = append(keys, api.EncodeKey(line.Key))
	}
	return nil, fmt.Errorf("%s has more than %d keys; nothing was deleted", f.file, deletedKeysMax)
}

// checkDoubtful refuses a line that may have been misread, unless it spells a key that exists. Otherwise --erase would succeed for a key
// that has never existed, and leave the one that was meant. It does not guess that one: a deletion cannot be undone.
func checkDoubtful(s *connection.Session, line keyfile.Line) error {
	doubt := keyfile.Doubt(line.Key)
	if doubt == "" {
		return nil
	}
	_, err := s.Client.Key(s.Context(), line.Key)
	if api.CodeOf(err) != api.CodeKeyUnknown {
		return err
	}
	return exit.WithAdvice(
		fmt.Errorf("line %d %s, and there is no key %q", line.Number, doubt, api.Truncate(string(line.Key))),
		"save only the keys, in UTF-8 and without quotes; if the line is a key, give it as an argument",
	)
}

// deleteEach returns the keys that it has deleted, also with an error.
func (f *keysDeleteFlags) deleteEach(s *connection.Session, keys []string) ([]api.KeyDeleted, error) {
	ctx, line := s.Context(), s.Out.Progress()
	defer line.End()
	deleted, failures := []api.KeyDeleted{}, []error{}
	for i, key := range keys {
		progress := line.ShowKey
		if len(keys) > 1 {
			count := fmt.Sprintf("%d of %s", i, output.Plural(len(keys), "key"))
			line.Draw(i, len(keys), count)
			progress = func(p api.KeyProgress) { line.Draw(i, len(keys), count+", "+p.Step) }
		}
		result, err := s.Client.DeleteKey(ctx, api.KeyDelete{Key: key, Life: f.life}, progress)
		if err == nil {
			deleted = append(deleted, result)
			continue
		}
		failures = append(failures, fmt.Errorf("key %s: %w", output.PrintableKey(key), err))
		if left := len(keys) - i - 1; left > 0 && api.CodeOf(err) != api.CodeKeyUnknown {
			return deleted, errors.Join(append(failures, fmt.Errorf("not tried: %s", output.Plural(left, "key")), context.Cause(ctx))...)
		}
	}
	return deleted, errors.Join(failures...)
}
