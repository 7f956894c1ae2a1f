package main

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/lifecheck"
	"github.com/stead-io/stead/internal/pace"
)

// livesAtOnce is how many keys a command asks for their lives at a time.
const livesAtOnce = 16

// presentLifeTimeout is how long presentLife waits.
const presentLifeTimeout = 3 * time.Second

// formerOwnersWarning is for a command that returns all keys to a moment.
const formerOwnersWarning = "a name that was deleted and used again since then returns to its former owner, with that owner's data"

// lifeOf returns the life of a key, or "" if it has no state.
func lifeOf(s *clientCommand, key []byte) (api.Life, error) {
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

// presentLife is lifeOf for a command that also works without the key's node. It returns "" after an error, or if key is nil.
func presentLife(s *clientCommand, key []byte) api.Life {
	if key == nil {
		return ""
	}
	ctx := s.Context()
	defer s.command.SetContext(ctx)
	brief, cancel := context.WithTimeout(ctx, presentLifeTimeout)
	defer cancel()
	s.command.SetContext(brief)
	life, _ := lifeOf(s, key)
	return life
}

// ofPresentLife leaves out the kept files of other keys that have had a name, and says so. It returns all if no key has the name now, and
// with an error.
func ofPresentLife(s *clientCommand, key []byte, kept []api.KeptFile) ([]api.KeptFile, error) {
	if !slices.ContainsFunc(kept, func(file api.KeptFile) bool { return !file.IsDatabase }) {
		return kept, nil
	}
	life, err := lifeOf(s, key)
	if err != nil || life == "" {
		return kept, err
	}
	own := slices.DeleteFunc(slices.Clone(kept), func(file api.KeptFile) bool { return !isOfLife(file, life) })
	if others := len(kept) - len(own); others > 0 {
		s.out.say("left out: %s of another key that has had this name; delete those in set-aside/ of the nodes", plural(others, "kept file"))
	}
	return own, nil
}

// isOfLife goes by the time of a copy that an earlier version has kept.
func isOfLife(file api.KeptFile, life api.Life) bool {
	if file.Life == "" {
		return !file.Time.Before(life.Began().Truncate(time.Second))
	}
	return !lifecheck.Crosses(file.Life, life)
}

// hasProgramPerKey reports whether the nodes are sidecars with --per-key. After an error, the caller's next request fails too.
func hasProgramPerKey(s *clientCommand) bool {
	list, _ := s.Client.Nodes(s.Context())
	return slices.ContainsFunc(list.Nodes, func(node api.Node) bool { return node.Kind().RunsPrograms() })
}

// followsLives reports whether the restore of a slot ends and begins the lives of its keys.
func followsLives(s *clientCommand) bool {
	cluster, _ := s.Client.Cluster(s.Context()) // as in hasProgramPerKey
	return cluster.Level >= api.EveryLifeLevel && hasProgramPerKey(s)
}

// withoutLives returns the hosts whose keys are not known to have ids of their lives. Restores leave those hosts alone.
func withoutLives(s *clientCommand, hosts []api.Domain) []api.Domain {
	if !followsLives(s) {
		return hosts
	}
	var followed sync.Map
	pace.ForEach(s.Context(), livesAtOnce, hosts, func(listed api.Domain) {
		key, _ := api.DecodeKey(listed.Key) // a member has encoded it
		if life, _ := lifeOf(s, key); life > api.LifeUnnamed {
			followed.Store(listed.Host, nil)
		}
	})
	return slices.DeleteFunc(hosts, func(listed api.Domain) bool {
		_, isFollowed := followed.Load(listed.Host)
		return isFollowed
	})
}
