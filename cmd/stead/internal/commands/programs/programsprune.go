package programs

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
	"github.com/stead-io/stead/internal/nodecall/releasecall"
)

const programsPruneLong = `Remove the releases of a program that no key runs, is fixed to, or would return to, and delete their files. The current release
stays, with all later ones and the one before it. If a restore returns a key to a removed release, the key needs a newer one, and must not be fixed to the removed one.`

func programsPruneCommand(o *connection.Flags) *cobra.Command {
	command := &cobra.Command{Use: "prune PROGRAM", Short: "Remove the releases that no key needs", Long: programsPruneLong, Args: cobra.ExactArgs(1)}
	all := command.Flags().Bool("all", false, "remove the whole program, which no key may have")
	cli.OmitVariables(command.Flags())
	yes := command.Flags().Bool("yes", false, "do not ask for confirmation")
	command.RunE = withRollout(o, func(r *rollout, _ []string) error { return r.prune(*all, *yes) })
	return command
}

// unneeded returns the releases that prune removes, and all pieces that the cluster has.
func (r *rollout) unneeded(all bool) (releases []api.Release, pieces []string, err error) {
	if r.unknown != nil {
		return nil, nil, r.unknown
	}
	census, err := r.nodes.Census(r.session.Context())
	if err == nil && all && len(census.Counts[r.name]) > 0 {
		err = fmt.Errorf("keys still have the program %s; nothing was removed", r.name)
	}
	current := r.program.Last(api.Release.IsForAll).Number
	return slices.DeleteFunc(slices.Clone(r.program.Releases), func(release api.Release) bool {
		number, count := release.Number, census.Counts.Of(r.name, release.Number)
		return !all && (number >= current || number == r.program.Before(current).Number || count.Needing+count.Due > 0)
	}), census.Pieces, err
}

func (r *rollout) prune(all, yes bool) error {
	releases, pieces, err := r.unneeded(all)
	if err == nil && len(releases) > 0 && !yes {
		if err = cli.Confirm(r.session.Command, fmt.Sprintf("Remove %s of %s?", output.Plural(len(releases), "release"), r.name), false); err == nil {
			releases, pieces, err = r.unneeded(all) // the operator may have taken long
		}
	}
	removed := []int{}
	for i := 0; i < len(releases) && err == nil; i++ {
		removed, err = append(removed, releases[i].Number), r.change(api.RemoveRelease, releases[i])
	}
	if err = cmp.Or(err, r.read()); err == nil {
		err = r.nodes.Delete(r.session.Context(), slices.DeleteFunc(pieces, func(piece string) bool { return releasecall.IsNeeded(r.list, piece) }))
	}
	r.line.End()
	if err != nil {
		return err
	}
	return r.session.Out.Print(map[string]any{"removed": removed}, func(t *output.Table) { t.Add("removed " + output.Plural(len(removed), "release")) })
}
