package upgrade

import "github.com/stead-io/stead/api"

// IsOldProxy reports whether a beat comes from a proxy of Stead that does not support a level. Releases before 16ecb586 name no level.
// Neither does a program of a user, so a refusal needs proof: only Stead's proxies report hosts, or route and have an admin port.
func IsOldProxy(beat api.ProxyBeat, level int) bool {
	routesWithAdmin := beat.Admin != "" && beat.Version != api.Version{}
	isOfStead := beat.Domains != nil || routesWithAdmin
	return isOfStead && beat.Level < level
}
