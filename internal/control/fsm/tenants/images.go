package tenants

import (
	"cmp"
	"slices"

	"github.com/stead-io/stead/api"
)

const nextForImages = "start all nodes on Linux, with this version of stead sidecar --per-key --allow-deploy --sandbox"

// checkRunsImage refuses a node that would not run an image, or would take its layers for other files.
func checkRunsImage(node api.Registration, image *api.Image, code api.Code) *api.Problem {
	switch architecture := node.Meta[api.MetaImages]; {
	case image == nil || architecture == image.Architecture:
		return nil
	case architecture == "":
		return api.NewProblem(code, "node %s cannot run images", node.ID).WithNext(nextForImages)
	default:
		return api.NewProblem(code, "node %s is %s, and the image %s is for %s", node.ID, architecture, image.Name, image.Architecture).
			WithNext("all nodes and images of a cluster need the same architecture")
	}
}

// checkRunsImages refuses a node that cannot run all releases.
func (p *Programs) checkRunsImages(node api.Registration) *api.Problem {
	for _, program := range p.Programs {
		for _, release := range program.Releases {
			problem := cmp.Or(checkRunsImage(node, release.Image, api.CodeServiceMismatch), checkKnows(node, release, api.CodeServiceMismatch))
			if problem != nil {
				return problem
			}
		}
	}
	return nil
}

// checkNodesRunImage refuses an image that one of the nodes cannot run.
func checkNodesRunImage(s View, image *api.Image) *api.Problem {
	for _, node := range s.ring.Nodes.List() {
		if problem := checkRunsImage(node.Registration, image, api.CodeUnsupported); problem != nil {
			return problem
		}
	}
	return nil
}

// checkKnows refuses a node that would ignore Release.LikeDocker.
func checkKnows(node api.Registration, release api.Release, code api.Code) *api.Problem {
	if !release.LikeDocker || node.Meta[api.MetaLikeDocker] != "" {
		return nil
	}
	return api.NewProblem(code, "node %s is too old for a release with --like-docker", node.ID).WithNext("upgrade the node")
}

// checkNodesKnow is checkKnows for all nodes.
func checkNodesKnow(s View, release api.Release) *api.Problem {
	for _, node := range s.ring.Nodes.List() {
		if problem := checkKnows(node.Registration, release, api.CodeUnsupported); problem != nil {
			return problem
		}
	}
	return nil
}

// isLikeDocker returns Release.LikeDocker of an image that follows a release.
func (c StageRelease) isLikeDocker(base api.Release, byDefault bool) bool {
	switch {
	case c.LikeDocker != nil:
		return *c.LikeDocker
	case base.Image != nil:
		return base.LikeDocker
	default:
		return byDefault
	}
}

// completeImage changes a release that follows another one, if either has an image. Neither keeps the command or directories of the other.
func (c StageRelease) completeImage(r *api.Release, base api.Release) (problem *api.Problem) {
	if r.Image, r.Overrides, problem = c.ImageAfter(base); problem != nil {
		return problem
	}
	if r.Image != nil {
		settings := r.ImageSettings()
		r.Command, r.Own = slices.Concat(settings.Entrypoint, settings.Command), nil
	} else if base.Image != nil {
		r.Command = c.Command
	}
	return nil
}
