package kept

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
	"github.com/stead-io/stead/cmd/stead/internal/databases"
	"github.com/stead-io/stead/cmd/stead/internal/keyclient"
)

const keysPutBackLong = `Put files that the nodes have set aside back into a key, on all replicas. A NAME is one that "stead keys kept" lists, or a path that
"stead doctor" prints. Without names, it takes all copies of the version "replicas", unless a file has several or they are from
different times. If two nodes have a copy with the same name, write NODE:NAME.

The key's other files stay. Its node keeps each file that is replaced, so the command can be undone in the same way. A database must pass
SQLite's integrity check. The key's program is stopped meanwhile, and its requests wait.

With --deleted, it puts deleted files back instead, with their modes and times. Give their names, or paths of files or directories in the
key. Without any, it takes the last deleted version of every path, also of those that the program has deleted on purpose. It
replaces a file only with --replace, or for a name from the list. A deleted directory replaces all that was made in it since.

The command changes nothing if only a part of the files can return, or if it would mix the files of two deletions. It then says what
to add. With --partial, it puts back what it can.

Deleted files return even above the key's limit of bytes, and hard links return as separate files. A file that was set aside has only its
bytes, so it gets the mode 0644 if it has to be created.`

// keptGapMax is the longest time between two copies that count as those of one fault.
const keptGapMax = 30 * time.Second

// putBackFlags are the flags of stead keys put-back for both kinds of files.
type putBackFlags struct{ yes, isPartial bool }

// PutBackCommand returns stead keys put-back.
func PutBackCommand(o *connection.Flags) *cobra.Command {
	var isHex bool
	var how putBackFlags
	var deleted deletedFlags
	putBack := &cobra.Command{
		Use: "put-back KEY [NAME...]", Short: "Put files that nodes have set aside back into a key", Long: keysPutBackLong, Args: cobra.MinimumNArgs(1),
	}
	putBack.RunE = o.WithKeys(func(s *connection.Session, keys keyclient.Client, args []string) error {
		key, err := cli.ParseWholeKey(args[0], isHex)
		if err == nil {
			err = keys.CheckOwnState(key)
		}
		if err != nil {
			return err
		}
		areDeleted, err := deleted.applies(args[1:])
		if err != nil {
			return err
		}
		if areDeleted {
			return deleted.putBack(s, keys, key, args[1:], how)
		}
		return putBackFiles(s, keys, key, args[1:], how)
	})
	putBack.Flags().BoolVar(&deleted.replaces, "replace", false, "with --deleted, also replace newer files at the same paths, and in the deleted directories")
	putBack.Flags().BoolVar(&how.isPartial, "partial", false, "also put files back if others that may belong to them cannot return")
	putBack.Flags().BoolVar(&how.yes, "yes", false, "do not ask for confirmation")
	putBack.Flags().BoolVar(&isHex, "hex", false, "the key is in hex")
	deleted.add(putBack)
	return putBack
}

func putBackFiles(s *connection.Session, keys keyclient.Client, key []byte, names []string, how putBackFlags) error {
	kept, failures := databases.Kept(s.Context(), keys.Nodes, key)
	kept, err := ofPresentLife(s, key, kept)
	if err != nil {
		return fmt.Errorf("cannot find out whose the copies are, so nothing was put back: %w", err)
	}
	files, err := chooseKept(kept, names)
	if err != nil || failures != nil && len(names) == 0 { // a node that has not responded may have another version
		return exit.WithAdvice(errors.Join(err, failures), "list the copies with stead keys kept KEY, and name those that you want; for deleted files of --per-key, add --deleted")
	}
	if len(names) == 0 && !how.isPartial {
		if err := checkAllUsable(kept, files); err != nil {
			return err
		}
	}
	drawPlan(s.Out, files)
	if len(names) == 0 && slices.ContainsFunc(kept, func(file api.KeptFile) bool { return file.Version == api.KeptUnusable }) {
		s.Out.Say("Copies that are empty or partial are left out; stead keys kept lists them.")
	}
	what := filesOfKey(files, key)
	if err := cli.Confirm(s.Command, "Put "+what+" back? Later changes to them are undone, and kept.", how.yes); err != nil {
		return err
	}
	line := s.Out.Progress()
	err = databases.PutBack(s.Context(), databases.Config{Nodes: keys.Nodes, Progress: func(p databases.Progress) {
		line.Draw(p.Done, p.Total, fmt.Sprintf("%d of %s", p.Done, output.Plural(p.Total, "file")))
	}}, key, files)
	line.End()
	if err != nil {
		return err
	}
	return s.Out.Print(map[string]any{"files": files}, func(t *output.Table) { t.Add("put back " + what) })
}

// drawPlan shows the files that a question is about.
func drawPlan(out *output.Printer, files []api.KeptFile) {
	var plan output.Table
	drawKept(&plan, files)
	_ = plan.Write(out.Stderr()) // the question would fail in the same way
}

func filesOfKey(files []api.KeptFile, key []byte) string {
	return fmt.Sprintf("%s of key %s", output.Plural(len(files), "file"), output.PrintableKey(api.EncodeKey(key)))
}

// chooseKept returns the copies that have names, or without names those of the replicas' version. There is one for each file.
func chooseKept(kept []api.KeptFile, names []string) (chosen []api.KeptFile, err error) {
	isName := func(name string, of api.KeptFile) bool {
		if node, rest, hasNode := strings.Cut(name, ":"); hasNode && slices.ContainsFunc(kept, func(f api.KeptFile) bool { return string(f.Node) == node }) {
			return string(of.Node) == node && of.Name == filepath.Base(rest)
		}
		return of.Name == filepath.Base(name)
	}
	for _, name := range names {
		if !slices.ContainsFunc(kept, func(file api.KeptFile) bool { return isName(name, file) }) {
			return nil, fmt.Errorf("no node has a copy %q of a file of the key", name)
		}
	}
	seen := make(map[api.KeptFile]bool)
	for _, file := range kept {
		isNamed := slices.ContainsFunc(names, func(name string) bool { return isName(name, file) })
		switch place := (api.KeptFile{File: file.File, IsDatabase: file.IsDatabase}); {
		case !isNamed && (len(names) > 0 || file.Version != api.KeptOfReplicas):
		case file.Version == api.KeptUnusable:
			return nil, fmt.Errorf("%s has only a part of a file, or the file's path is not known", file.Name)
		case !isNamed && len(chosen) > 0 && file.Time.Sub(chosen[len(chosen)-1].Time) > keptGapMax:
			return nil, errors.New("the copies are from different times, and the earlier ones may undo later writes")
		case seen[place]:
			return nil, fmt.Errorf("there are several copies of %s", keptFileName(file))
		default:
			seen[place], chosen = true, append(chosen, file)
		}
	}
	if len(chosen) == 0 {
		return nil, errors.New("no node keeps a file that the replicas of the key had")
	}
	return chosen, nil
}
