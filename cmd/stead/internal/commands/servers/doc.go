// Package servers has the commands that run a server: stead control, proxy, sidecar and node. It turns their flags into the configuration
// of a plane. Package daemon owns the process around it.
package servers
