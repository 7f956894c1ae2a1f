package programs

import (
	"fmt"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
)

// checkLikeDocker refuses the flag below its level, before any layer is read.
func (f *deployFlags) checkLikeDocker(r *rollout) error {
	if f.asked.LikeDocker == nil {
		return nil
	}
	isKnown, err := r.knowsLikeDocker()
	if err != nil || isKnown {
		return err
	}
	if !*f.asked.LikeDocker { // no release has it
		f.asked.LikeDocker = nil
		return nil
	}
	err = fmt.Errorf("--like-docker needs level %d", api.LikeDockerLevel)
	return exit.WithAdvice(err, "upgrade all members and nodes, and raise the level; see docs/operating/upgrades.md")
}

// fitHealthCheck leaves out the check of an image if the cluster cannot store it.
func (r *rollout) fitHealthCheck(image *api.Image) error {
	isKnown, err := r.knowsLikeDocker()
	if !isKnown {
		image.HealthCheck, image.HealthCheckTimeout = nil, 0
	}
	return err
}

func (r *rollout) knowsLikeDocker() (bool, error) {
	cluster, err := r.session.Client.Cluster(r.session.Context())
	if err != nil {
		return false, err
	}
	return cluster.Level >= api.LikeDockerLevel, nil
}

// likeDockerNotices says what a release changes for its program because of --like-docker, and what it does not. base is the release from
// which it has taken its settings.
func likeDockerNotices(release, base api.Release) (notices []string) {
	if release.Image == nil {
		return nil
	}
	const trusted = "; if the program has a list of trusted proxies, that must include the new address"
	switch {
	case release.LikeDocker && !base.LikeDocker:
		notice := "the program gets all requests from the private address " + api.LikeDockerGateway + ", as behind a proxy in Docker; " +
			"if it waives logins for private addresses, turn that off, or deploy with --like-docker=false"
		if base.Image != nil {
			notice += trusted
		}
		notices = append(notices, notice)
	case !release.LikeDocker && base.LikeDocker:
		notices = append(notices, "the program gets all requests from "+api.ImageGateway+" again"+trusted)
	}
	switch flag := release.HealthCheckObstacle(); {
	case release.Health != "":
	case flag != "":
		notices = append(notices, "the image's HEALTHCHECK is not used, because of "+flag+"; the program is ready when GET / responds, or with --health PATH")
	case release.LikeDocker && release.Image.HealthCheck == nil:
		notices = append(notices, "the image was stored without its HEALTHCHECK; if it has one, deploy it again with --image")
	case !release.LikeDocker && len(release.Image.HealthCheck) > 0:
		notices = append(notices, "the image's HEALTHCHECK is used only with --like-docker; the program is ready when GET / responds, or with --health PATH")
	}
	return notices
}
