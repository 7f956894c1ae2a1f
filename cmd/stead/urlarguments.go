package main

import (
	"bytes"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/shardkey"
)

// lookUpKey is parseKey for the commands that show or pin a key. In a cluster with the rule url, a URL stands for its key.
func (s *clientCommand) lookUpKey(text string, isHex bool) ([]byte, error) {
	key, err := parseKey(text, isHex)
	if err != nil || isHex {
		return key, err
	}
	ofURL := keyOfURL(key)
	if bytes.Equal(ofURL, key) {
		return key, nil
	}
	cluster, err := s.Client.Cluster(s.Context())
	switch {
	case api.CodeOf(err) == api.CodeForbidden: // a token that is only for some keys
		return key, nil
	case err != nil:
		return nil, err
	case hasURLRule(cluster.Settings):
		return ofURL, nil
	default:
		return key, nil
	}
}

// keyOfURL returns the key of a text that has a slash, as every URL has. It returns any other text as it is.
func keyOfURL(text []byte) []byte {
	key, err := shardkey.KeyOfURL(string(text))
	if err != nil || !bytes.Contains(text, []byte("/")) {
		return text
	}
	return key
}

func hasURLRule(settings api.Settings) bool {
	return slices.Contains(settings.Keys, string(api.KeyFromURL))
}
