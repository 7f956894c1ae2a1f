package connection

import (
	"bytes"
	"slices"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/internal/shardkey"
)

// LookUpKey is cli.ParseKey for the commands that show or pin a key. In a cluster with the rule url, a URL stands for its key.
func (s *Session) LookUpKey(text string, isHex bool) ([]byte, error) {
	key, err := cli.ParseKey(text, isHex)
	if err != nil || isHex {
		return key, err
	}
	ofURL := KeyOfURL(key)
	if bytes.Equal(ofURL, key) {
		return key, nil
	}
	cluster, err := s.Client.Cluster(s.Context())
	switch {
	case api.CodeOf(err) == api.CodeForbidden: // a token that is only for some keys
		return key, nil
	case err != nil:
		return nil, err
	case HasURLRule(cluster.Settings):
		return ofURL, nil
	default:
		return key, nil
	}
}

// KeyOfURL returns the key of a text that has a slash, as every URL has. It returns any other text as it is.
func KeyOfURL(text []byte) []byte {
	key, err := shardkey.KeyOfURL(string(text))
	if err != nil || !bytes.Contains(text, []byte("/")) {
		return text
	}
	return key
}

// HasURLRule reports whether a cluster takes the URLs of requests for their keys.
func HasURLRule(settings api.Settings) bool {
	return slices.Contains(settings.Keys, string(api.KeyFromURL))
}

// OneKeyCommand completes a command whose argument is a key, and returns the function that parses it.
func OneKeyCommand(command *cobra.Command) (parse func(s *Session, args []string) ([]byte, error)) {
	command.Args = cobra.ExactArgs(1)
	isHex := command.Flags().Bool("hex", false, "the key is in hex")
	return func(s *Session, args []string) ([]byte, error) {
		key, err := s.LookUpKey(args[0], *isHex)
		if err != nil {
			return nil, err
		}
		return key, cli.CheckKeys(string(key))
	}
}
