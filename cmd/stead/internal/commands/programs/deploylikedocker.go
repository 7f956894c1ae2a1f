package programs

import "github.com/stead-io/stead/api"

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
