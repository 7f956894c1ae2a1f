// Package lives finds out for commands which life a key has, so that they can tell it from earlier keys of the same name.
package lives

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/internal/pace"
)

// livesAtOnce is how many keys a command asks for their lives at a time.
const livesAtOnce = 16

// presentLifeTimeout is how long Present waits.
const presentLifeTimeout = 3 * time.Second

// Of returns the life of a key, or "" if it has no state.
func Of(s *connection.Session, key []byte) (api.Life, error) {
	detail, err := s.Client.Key(s.Context(), key)
	switch {
	case api.CodeOf(err) == api.CodeKeyUnknown:
		return "", nil
	case err != nil || !detail.HasState:
		return "", err
	case detail.Process == nil || detail.Process.Settings == nil:
		return api.LifeUnnamed, nil
	}
	return cmp.Or(detail.Process.Settings.Life, api.LifeUnnamed), nil
}

// Present is Of for a command that also works without the key's node. It returns "" after an error, or if key is nil.
func Present(s *connection.Session, key []byte) api.Life {
	if key == nil {
		return ""
	}
	ctx := s.Context()
	defer s.Command.SetContext(ctx)
	brief, cancel := context.WithTimeout(ctx, presentLifeTimeout)
	defer cancel()
	s.Command.SetContext(brief)
	life, _ := Of(s, key)
	return life
}

// HasProgramPerKey reports whether the nodes are sidecars with --per-key. Only then does the restore of a slot end and begin the
// lives of its keys. After an error, the caller's next request fails too.
func HasProgramPerKey(s *connection.Session) bool {
	list, _ := s.Client.Nodes(s.Context())
	return slices.ContainsFunc(list.Nodes, func(node api.Node) bool { return node.Kind().RunsPrograms() })
}

// UnfollowedHosts returns the hosts whose keys are not known to have ids of their lives. Restores leave those hosts alone.
func UnfollowedHosts(s *connection.Session, hosts []api.Domain) []api.Domain {
	if !HasProgramPerKey(s) {
		return hosts
	}
	var followed sync.Map
	pace.ForEach(s.Context(), livesAtOnce, hosts, func(listed api.Domain) {
		key, _ := api.DecodeKey(listed.Key) // a member has encoded it
		if life, _ := Of(s, key); life > api.LifeUnnamed {
			followed.Store(listed.Host, nil)
		}
	})
	return slices.DeleteFunc(hosts, func(listed api.Domain) bool {
		_, isFollowed := followed.Load(listed.Host)
		return isFollowed
	})
}
