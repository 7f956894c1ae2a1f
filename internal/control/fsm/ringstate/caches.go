package ringstate

import "github.com/stead-io/stead/api"

// In a cluster of caches, proxies send any key to any node. So no node may have state that must stay with it.

// WithDefaults returns a registration with the defaults of this cluster.
func (a Admission) WithDefaults(r api.Registration) api.Registration {
	if r.OnDown == "" {
		r.OnDown = a.info.Settings.DefaultOnDown()
	}
	return r.WithDefaults()
}

// checkCache refuses a node that keeps its slots, in a cluster of caches.
func (a Admission) checkCache(r api.Registration) *api.Problem {
	if !a.info.Settings.Cache || r.OnDown != api.OnDownWait {
		return nil
	}
	if a.info.Settings.IsStateless() {
		return api.NewProblem(api.CodeServiceMismatch, "in a stateless service any node gets any request, so none waits for a node").InField("on_down").
			WithNext("leave on_down (--on-down) out")
	}
	return api.NewProblem(api.CodeServiceMismatch, "in this cluster of caches any node gets any key, so no slot can wait for its node").InField("on_down").
		WithNext("leave on_down (--on-down) out; or, if the server has state that must stay: stead cluster set cache=off")
}

// hasState reports whether a slot that moves can leave anything behind. It cannot if no request has a key.
func (t *Txn) hasState() bool {
	return len(t.info.Settings.Keys) > 0 || t.info.Settings.NoKey == api.NoKeySticky
}

// checkStaysStateless refuses to give keys to a stateless service, which would make its nodes caches, and to take all keys from another.
func checkStaysStateless(old, next api.Settings) *api.Problem {
	if old.IsStateless() == next.IsStateless() {
		return nil
	}
	return api.NewProblem(api.CodeConflict, "a service is stateless for its whole life, or never").InField("keys").
		WithNext("add another service, and give it the routes of this one")
}

// checkCacheSetting refuses the setting cache while a node keeps its slots.
func (n *Nodes) checkCacheSetting(next api.Settings) *api.Problem {
	if !next.Cache {
		return nil
	}
	for _, node := range n.List() {
		if !node.ResetsOnDown() {
			return api.NewProblem(api.CodeConflict, "node %s has on_down wait, so its keys must reach no other node", node.ID()).InField("cache").
				WithNext(`if it is a cache, register it again with "on_down":"reset" (--on-down reset); ` +
					"for a service that keeps some of its database in memory, the flag is --caches of stead sidecar")
		}
	}
	return nil
}
