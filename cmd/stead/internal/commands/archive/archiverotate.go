package archive

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
	"github.com/stead-io/stead/internal/archive"
)

const archiveRotateLong = `Give the archive another key, with all of its history. First add the key to the key file, and give that file to all nodes.

The nodes write with the new key at once, and one of them writes all objects again. The command waits for that; if it is
interrupted, run it again. Its exit code is 0 only if no object in the bucket has an earlier key. It is 3 if the bucket may keep
deleted objects, or if there are former archives.

The old key still opens copies of the bucket, former archives and damaged objects. You need it to restore from a former archive. If new
members get a snapshot from before the rotation, they demand the old key until you run "stead archive disable" and "enable".`

// archiveRotated is the result of stead archive rotate.
type archiveRotated struct {
	api.ArchiveSettings
	Remains []string `json:"remains"` // what earlier keys may still read
}

func archiveRotateCommand() *cobra.Command {
	command := &cobra.Command{
		Use: "rotate KEY_ID", Short: "Encrypt the archive with another key", Long: archiveRotateLong, Args: cobra.ExactArgs(1),
		Example: "  stead archive keygen archive.key --add\n  stead archive rotate 9c1f04d2b7a8e365", ValidArgsFunction: cobra.NoFileCompletions,
	}
	command.RunE = connection.AddFlags(command).Run(func(s *connection.Session, args []string) error {
		if !archive.IsID(args[0]) {
			return exit.Usage("the ID of a key has 16 hex digits, as stead archive keygen --add prints them") // it may be the key itself
		}
		rotated, err := rotateArchive(s, args[0])
		if err != nil {
			return err
		}
		err = s.Out.Print(rotated, func(t *output.Table) {
			t.Add(fmt.Sprintf("all sound objects of %s/%s have key %s", rotated.URL, rotated.ID, rotated.KeyID))
			for _, remains := range rotated.Remains {
				t.Add("but " + remains)
			}
			t.Add("Earlier keys still read the copies that were made of the bucket. Keep the new key file outside the cluster and the bucket.")
		})
		if err == nil && len(rotated.Remains) > 0 {
			return exit.Result(exit.CodeNotEverywhere)
		}
		return err
	})
	return command
}

func rotateArchive(s *connection.Session, keyID string) (rotated archiveRotated, err error) {
	status, err := s.Client.ArchiveStatus(s.Context())
	if err != nil {
		return rotated, err
	} else if status.Settings == nil {
		return rotated, exit.WithAdvice(errors.New("the cluster has no archive"), "a new one gets the last key of the nodes' file: stead archive enable URL")
	}
	enabled, err := s.Client.EnableArchive(s.Context(), api.ArchiveEnable{ArchiveLocation: status.Settings.ArchiveLocation, KeyID: keyID})
	if err != nil {
		return rotated, err
	} else if enabled.KeyID != keyID {
		return rotated, fmt.Errorf("the archive still has key %s", enabled.KeyID)
	}
	if status, err = awaitRotation(s, enabled.ArchiveSettings); err != nil {
		return rotated, exit.WithAdvice(err, "the nodes go on; to wait again: stead archive rotate "+keyID)
	}
	rotated = archiveRotated{ArchiveSettings: *status.Settings, Remains: slices.DeleteFunc([]string{enabled.Remains}, func(r string) bool { return r == "" })}
	if status.Summary != nil && len(status.Summary.Faults) > 0 {
		rotated.Remains = append(rotated.Remains, "objects that are damaged or foreign were left as they are: see stead archive status")
	}
	for _, former := range status.Former {
		if former.KeyID != keyID || former.OldKeyID != "" {
			rotated.Remains = append(rotated.Remains, fmt.Sprintf("former archive %s keeps key %s until stead archive drop deletes it", former.ID, former.KeyID))
		}
	}
	return rotated, nil
}

// awaitRotation waits without a limit, and names a finding that lasts.
func awaitRotation(s *connection.Session, wanted api.ArchiveSettings) (api.ArchiveStatus, error) {
	ctx, line := s.Context(), s.Out.Progress()
	defer line.End()
	for began, healthy := time.Now(), time.Now(); ; {
		status, err := connection.Persistently(ctx, s.Client.ArchiveStatus)
		if len(status.Findings) == 0 {
			healthy = time.Now()
		}
		switch {
		case err != nil:
			return status, err
		case status.Settings == nil || status.Settings.ID != wanted.ID || status.Settings.KeyID != wanted.KeyID:
			return status, errors.New("the archive was disabled or replaced during the rotation")
		case status.Settings.OldKeyID == "":
			return status, nil
		case time.Since(healthy) > archiveStuck:
			s.Out.Say("the rotation goes on, but: %s", status.Findings[0].What)
			healthy = time.Now()
		case status.Summary != nil && time.Since(began) > time.Second:
			line.Draw(0, 1, fmt.Sprintf("writing the objects again; the bucket has %s after %s",
				output.Bytes(uint64(status.Summary.Bytes)), time.Since(began).Round(time.Second)))
		}
		select {
		case <-time.After(archivePoll):
		case <-ctx.Done():
			return status, context.Cause(ctx)
		}
	}
}
