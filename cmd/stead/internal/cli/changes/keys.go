package changes

import (
	"context"
	"errors"
	"fmt"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
	"github.com/stead-io/stead/cmd/stead/internal/keyclient"
	"github.com/stead-io/stead/internal/slotclient"
)

// ApplyToKeys makes a change of each key, and prints what has become of those for which it succeeds.
func ApplyToKeys(s *connection.Session, client keyclient.Client, request slotclient.Request, keys []string) error {
	if err := cli.CheckKeys(keys...); err != nil {
		return err
	}
	ctx, line := s.Context(), s.Out.Progress()
	changes, failures := []api.KeyChange{}, []error{}
	for i := 0; i < len(keys) && ctx.Err() == nil; i++ {
		if len(keys) > 1 && !s.Out.JSON {
			line.Draw(i, len(keys), fmt.Sprintf("%d of %s", i, output.Plural(len(keys), "key")))
		}
		if change, err := client.Change(ctx, request, []byte(keys[i])); err != nil {
			failures = append(failures, fmt.Errorf("key %q: %w", keys[i], err))
		} else {
			changes = append(changes, change)
		}
	}
	line.End()
	s.Record.Result = fmt.Sprintf("changed %s", output.Plural(len(changes), "key"))
	err := s.Out.Print(map[string]any{"keys": changes}, func(t *output.Table) {
		for _, change := range changes {
			t.Add(change.Result, output.PrintableKey(change.Key))
		}
	})
	return errors.Join(append(failures, err, context.Cause(ctx))...)
}
