package dev

import (
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
	"github.com/stead-io/stead/internal/site"
)

// CurlLine returns a curl command for a request with a sharding key, where a key rule looks for it. base is the URL of a proxy.
func CurlLine(rule api.KeyRule, base, key string, options ...string) string {
	words := append([]string{"curl"}, options...)
	target, header, body := site.Place(rule, []byte(key))
	port, isLocal := strings.CutPrefix(base, "http://"+loopback+":")
	switch {
	case isLocal && header[0] == "Host" && strings.HasSuffix(header[1], ".localhost"):
		base = "http://" + header[1] + ":" + port
	case header[0] != "":
		words = append(words, "-H", header[0]+": "+header[1])
	}
	if body != nil {
		words = append(words, "-d", string(body))
	}
	return output.ShellLine(append(words, base+target))
}
