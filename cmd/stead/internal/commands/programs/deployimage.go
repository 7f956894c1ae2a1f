package programs

import (
	"errors"
	"fmt"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
	"github.com/stead-io/stead/cmd/stead/internal/deploy"
	"github.com/stead-io/stead/cmd/stead/internal/image"
	"github.com/stead-io/stead/internal/secrets"
)

// packImage reads the layers that the cluster lacks, and makes the image that of the release. It first refuses what it can without them.
func (f *deployFlags) packImage(r *rollout, finder *secrets.Finder) (*deploy.Layers, error) {
	ctx := r.session.Context()
	architecture, err := r.architecture()
	if err != nil {
		return nil, err
	}
	source, err := image.Open(ctx, image.Locate(f.image.Name, f.relativeTo), architecture, r.session.Command.InOrStdin(),
		func(bytes int64) { r.line.Draw(0, 1, output.Bytes(uint64(bytes))+" read") })
	if err != nil {
		return nil, explainImage(f.image.Name, err)
	}
	defer source.Close()
	f.asked.Image = &source.Image
	if err := f.checkImage(r, source, finder); err != nil {
		return nil, err
	}
	known, err := r.nodes.KnownLayers(ctx, r.list, source.Image.Layers)
	if err != nil {
		return nil, err
	}
	shown := int64(-1)
	layers, err := deploy.PackLayers(ctx, source, known, finder, func(done, all int64) {
		if permille := 1000 * done / max(all, 1); permille != shown {
			shown = permille
			r.line.Draw(int(min(permille, 1000)), 1000, fmt.Sprintf("%s of %s read", output.Bytes(uint64(done)), output.Bytes(uint64(all))))
		}
	})
	if err != nil {
		return nil, explainImage(f.image.Name, err)
	}
	f.asked.Image, f.asked.Pieces = &layers.Image, layers.Pieces
	return layers, nil
}

// architecture returns that of the nodes, if the cluster can run images.
func (r *rollout) architecture() (string, error) {
	list, err := r.session.Client.Nodes(r.session.Context())
	if err != nil {
		return "", err
	}
	const next = "start all nodes on Linux, with this version of stead sidecar --per-key --allow-deploy --sandbox"
	if len(list.Nodes) == 0 {
		return "", exit.WithAdvice(errors.New("the cluster has no node"), next)
	}
	first := list.Nodes[0]
	for _, node := range list.Nodes {
		if architecture := node.Meta[api.MetaImages]; architecture == "" {
			return "", exit.WithAdvice(fmt.Errorf("node %s cannot run images", node.ID), next)
		} else if architecture != first.Meta[api.MetaImages] {
			return "", fmt.Errorf("images need nodes of one architecture, but %s is %s, and %s is %s", first.ID, first.Meta[api.MetaImages], node.ID, architecture)
		}
	}
	return first.Meta[api.MetaImages], nil
}

// checkImage refuses an image whose settings the control plane would refuse, or which have a secret.
func (f *deployFlags) checkImage(r *rollout, source *image.Source, finder *secrets.Finder) error {
	declared := source.Image.Settings
	_, overrides, problem := f.asked.ImageAfter(r.program.Base())
	if count := len(source.Volumes); count > api.ImageVolumesMax && overrides.Volumes == nil {
		err := fmt.Errorf("the image has %d volumes, and a release can have %d", count, api.ImageVolumesMax)
		return exit.WithAdvice(err, "add --volume with each directory that has its data; one directory can be above several volumes")
	}
	if problem != nil {
		return problem
	} else if source.UnknownSignal != "" && overrides.StopSignal == 0 {
		return exit.WithAdvice(fmt.Errorf("the image's stop signal %q is no signal of Linux", api.Truncate(source.UnknownSignal)), "add --stop-signal")
	}
	if problem := checkWithoutLayers(f.asked); problem != nil {
		return problem
	}
	for _, words := range [][]string{source.Image.Env, declared.Entrypoint, declared.Command, source.Image.HealthCheck} {
		if what := finder.In(strings.Join(words, " ")); what != "" {
			return fmt.Errorf("the image's variables or command contain %s, which every tenant would get", what)
		}
	}
	all := api.ImageSettings{Volumes: source.Volumes}
	if left := all.VolumesOutside(declared.With(overrides)); len(left) > 0 {
		r.session.Out.Say("the image's volume %s is not replicated, because --volume does not name it", strings.Join(left, ", "))
	}
	return nil
}

// checkWithoutLayers validates a release with an image whose layers have no sizes and pieces yet.
func checkWithoutLayers(asked api.NewRelease) *api.Problem {
	described := *asked.Image
	described.Layers = []api.Layer{{Digest: described.ID, Size: 1}}
	asked.Image, asked.Pieces = &described, []string{described.ID}
	return asked.Validate()
}

// explainImage adds advice to an error of reading an image.
func explainImage(name string, err error) error {
	if found, hasSecret := errors.AsType[*secrets.Found](err); hasSecret {
		err = fmt.Errorf("in the image %s, %q contains %s, which every tenant would get", name, found.File, found.What)
		return exit.WithAdvice(err, "build the image without that file, as by listing it in .dockerignore; removing it in a later layer is not enough")
	}
	err = fmt.Errorf("cannot read the image %s: %w", name, err)
	if login, isRefused := errors.AsType[*image.LoginError](err); isRefused {
		return exit.WithAdvice(err, "check the name, or log in: docker login "+login.Registry)
	}
	if platform, isOther := errors.AsType[*image.PlatformError](err); isOther {
		return exit.WithAdvice(err, "build or save it with --platform linux/"+platform.Wanted)
	}
	return err
}

// uploadLayers returns when the layers of the staged release are replicated, and says what the release has of its image.
func (r *rollout) uploadLayers(layers *deploy.Layers, release api.Release) error {
	sent, err := r.nodes.UploadLayers(r.session.Context(), layers)
	r.line.End()
	if err != nil {
		return err
	}
	settings, kept := release.ImageSettings(), "nothing is replicated"
	if len(settings.Volumes) > 0 {
		kept = "replicates " + strings.Join(settings.Volumes, ", ")
	}
	r.session.Out.Say("%s: port %d; %s; sent %d of %s, %s",
		layers.Image.Name, settings.Port, kept, layers.New, output.Plural(len(layers.Image.Layers), "layer"), output.Bytes(uint64(sent)))
	return nil
}
