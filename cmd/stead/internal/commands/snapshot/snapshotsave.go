package snapshot

import (
	"bytes"
	"fmt"
	"io"
	"io/fs"
	"os"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
	"github.com/stead-io/stead/controlplane"
	"github.com/stead-io/stead/internal/durable"
	"github.com/stead-io/stead/internal/exposure"
	"github.com/stead-io/stead/internal/terminal"
)

func snapshotSaveCommand(o *connection.Flags) *cobra.Command {
	var replace bool
	command := &cobra.Command{
		Use:     "save FILE|-",
		Short:   "Save the state to a file, or to stdout",
		Example: "  stead snapshot save stead.snapshot\n  stead snapshot save - | gzip > stead.snapshot.gz",
		Args:    cobra.ExactArgs(1),
		RunE: o.Run(func(s *connection.Session, args []string) error {
			return saveSnapshot(s, args[0], replace)
		}),
	}
	command.Flags().BoolVar(&replace, "replace", false, "replace the file if it exists")
	cli.NameSetting(command.Flags(), "replace", "force")
	return command
}

// saveSnapshot writes the file only after it has received and verified the whole snapshot.
func saveSnapshot(s *connection.Session, path string, replace bool) error {
	if err := checkTarget(path, replace); err != nil {
		return err
	}
	content, facts, err := Fetch(s)
	if err != nil {
		return err
	}
	if path == "-" {
		_, err := terminal.ForData(s.Out.Stdout()).Write(content)
		return err
	}
	if err := durable.WriteFile(path, content); err != nil {
		return err
	}
	exposure.Mark(path)
	return s.Out.Print(facts, func(t *output.Table) {
		t.Add("saved", path, fmt.Sprintf("ring %s", facts.Version), output.Plural(int(facts.Bytes), "byte"), "sha256 "+facts.Digest)
	})
}

func checkTarget(path string, replace bool) error {
	if path == "-" {
		return nil
	}
	if _, err := os.Lstat(path); err == nil && !replace {
		return exit.WithAdvice(fmt.Errorf("cannot save to %s: %w", path, fs.ErrExist), "to replace it, add --replace")
	}
	return exposure.Check(path)
}

// Fetch returns a snapshot of the control plane, after it has verified all of it.
func Fetch(s *connection.Session) (content []byte, facts api.SnapshotInfo, err error) {
	body, err := s.Client.Snapshot(s.Context())
	if err != nil {
		return nil, facts, err
	}
	defer body.Close()
	if content, err = io.ReadAll(io.LimitReader(body, snapshotSizeMax)); err != nil {
		return nil, facts, fmt.Errorf("cannot save the snapshot: it is incomplete: %w", err)
	}
	if facts, err = controlplane.ReadSnapshot(bytes.NewReader(content)); err != nil {
		return nil, facts, fmt.Errorf("cannot save the snapshot: %w", err)
	}
	return content, facts, nil
}
