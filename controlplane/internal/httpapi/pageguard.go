package httpapi

import (
	"net/http"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/http/pageguard"
)

// newPageGuard returns a guard that knows the names of all members, because a request keeps its browser's headers on the way to the leader.
func newPageGuard(auth *authenticator, members interface{ Members() []api.Member }) pageguard.Guard {
	return pageguard.Guard{
		Addresses: func() (addresses []string) {
			for _, member := range members.Members() {
				addresses = append(addresses, member.API)
			}
			return addresses
		},
		HasToken: func(r *http.Request) (isKnown bool) {
			if token, isShown := auth.tokenOf(r); isShown {
				_, isKnown = auth.tokens.Lookup(token)
			}
			return isKnown
		},
	}
}
