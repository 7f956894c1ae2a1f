package doctor

import (
	"context"

	"github.com/stead-io/stead/cmd/stead/internal/deploy"
	"github.com/stead-io/stead/internal/doctor"
	"github.com/stead-io/stead/internal/slotclient"
)

// missingReleasesOver returns a function that asks the nodes for the keys whose release is missing.
func missingReleasesOver(config slotclient.Config) func(context.Context, uint64) ([]doctor.MissingRelease, error) {
	return func(ctx context.Context, revision uint64) (missing []doctor.MissingRelease, err error) {
		view, err := config.Cluster.Ring(ctx)
		if err != nil {
			return nil, err
		}
		nodes := slotclient.New(config, view)
		defer nodes.Close()
		found, err := deploy.Nodes{Client: nodes, Revision: revision}.Missing(ctx)
		for program, byRelease := range found {
			for release, keys := range byRelease {
				missing = append(missing, doctor.MissingRelease{Program: program, Release: release, Keys: keys.Count, Pinned: keys.Pinned, Examples: keys.Some})
			}
		}
		return missing, err
	}
}
