// Package origin has the earlier names for the type of dataplane.Config.Trail.TrustedProxies.
//
// Deprecated: use package forwarded.
package origin

import "github.com/stead-io/stead/dataplane/forwarded"

// Networks is the earlier name of forwarded.Networks.
//
// Deprecated: use forwarded.Networks.
type Networks = forwarded.Networks

// ParseNetworks calls forwarded.ParseNetworks.
//
// Deprecated: use forwarded.ParseNetworks.
func ParseNetworks(texts []string) (Networks, error) {
	return forwarded.ParseNetworks(texts)
}
