package api

import "slices"

// MetaLikeDocker is the entry of Registration.Meta by which a node says that it knows Release.LikeDocker.
const MetaLikeDocker = "stead.like-docker"

// Addresses from which the program of an image gets its requests.
const (
	ImageGateway      = "192.0.0.2"
	LikeDockerGateway = "172.29.255.254" // with Release.LikeDocker; it is private, like Docker's gateway, and seldom in use
)

// HealthCheck returns the command that says when the release's program is ready, or nil.
func (r Release) HealthCheck() []string {
	if !r.wantsHealthCheck() || r.HealthCheckObstacle() != "" {
		return nil
	}
	return r.Image.HealthCheck
}

// HealthCheckObstacle returns the flag because of which the image's health check may not fit the program, or "".
func (r Release) HealthCheckObstacle() string {
	switch {
	case !r.wantsHealthCheck():
		return ""
	case r.Overrides.Entrypoint != nil:
		return "--entrypoint"
	case len(r.Image.Exposed) > 0 && !slices.Contains(r.Image.Exposed, r.ImageSettings().Port):
		return "--port"
	default:
		return ""
	}
}

func (r Release) wantsHealthCheck() bool {
	return r.LikeDocker && r.Health == "" && r.Image != nil && len(r.Image.HealthCheck) > 0
}
