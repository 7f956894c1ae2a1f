package dev

import (
	"encoding/json"
	"strings"

	"github.com/stead-io/stead/api"
)

// CurlLine returns a curl command for a request with a sharding key, where a key rule looks for it. base is the URL of a proxy.
func CurlLine(rule api.KeyRule, base, key string, options ...string) string {
	words := append([]string{"curl"}, options...)
	path := "/"
	switch rule.Source {
	case api.KeyFromPath:
		path = rule.Prefix + key + rule.Suffix
	case api.KeyFromQuery:
		path = "/?" + rule.Name + "=" + key
	case api.KeyFromHeader:
		words = append(words, "-H", rule.Name+": "+key)
	case api.KeyFromCookie:
		words = append(words, "-H", "Cookie: "+rule.Name+"="+key)
	case api.KeyFromHost:
		if port, isLocal := strings.CutPrefix(base, "http://"+loopback+":"); isLocal && strings.HasSuffix(rule.Suffix, ".localhost") {
			base = "http://" + key + rule.Suffix + ":" + port
			break
		}
		words = append(words, "-H", "Host: "+key+rule.Suffix)
	case api.KeyFromJSON:
		words = append(words, "-H", "Content-Type: "+api.TypeJSON, "-d", jsonWith(rule.Name, key))
	}
	return shellLine(append(words, base+path))
}

// jsonWith returns an object that has a string at a JSON pointer.
func jsonWith(pointer, value string) string {
	text, _ := json.Marshal(value) // strings can always be encoded
	names := strings.Split(strings.TrimPrefix(pointer, "/"), "/")
	for i := len(names) - 1; i >= 0; i-- {
		name, _ := json.Marshal(strings.NewReplacer("~1", "/", "~0", "~").Replace(names[i]))
		text = []byte("{" + string(name) + ":" + string(text) + "}")
	}
	return string(text)
}
