// Package site knows how clients reach a service: with which scheme, and under which host names. Stead's own requests for the service
// (alarms, jobs and health checks) get their Host and X-Forwarded-* here, so that the service treats them as requests from a proxy.
package site

import (
	"cmp"
	"net/http"
	"slices"
	"sync/atomic"

	"github.com/stead-io/stead/api"
)

// Site has what a node has learned from the leader. Its zero value is ready for use, by several goroutines.
type Site struct {
	Scheme
	hosts atomic.Pointer[api.KeyHosts]
}

// Scheme merges what proxies say. Once one serves HTTPS, that counts: a new leader may hear another proxy first.
type Scheme struct{ hasHTTP, hasHTTPS atomic.Bool }

// Hear notes "http" or "https", and ignores other texts.
func (s *Scheme) Hear(scheme string) {
	s.hasHTTP.CompareAndSwap(false, scheme == "http")
	s.hasHTTPS.CompareAndSwap(false, scheme == "https")
}

// Heard returns the scheme, or "".
func (s *Scheme) Heard() string {
	switch {
	case s.hasHTTPS.Load():
		return "https"
	case s.hasHTTP.Load():
		return "http"
	}
	return ""
}

// Ask completes a node's beat. A cluster with a rule for hosts needs no list of them.
func (s *Site) Ask(beat *api.Beat, settings api.Settings) {
	if len(hostRules(settings)) == 0 {
		beat.Hosts = &cmp.Or(s.hosts.Load(), new(api.KeyHosts)).Revision
	}
}

// Learn takes the response to a node's beat.
func (s *Site) Learn(response api.BeatResponse) {
	if s.Hear(response.Scheme); response.Hosts != nil {
		s.hosts.Store(response.Hosts)
	}
}

// Complete adds what a request lacks of a proxy's Host and X-Forwarded-*. Without a key, the host is one from which no rule takes a key.
// Until the scheme is known it is https, since programs redirect only from http.
func (s *Site) Complete(r *http.Request, settings api.Settings, key []byte) {
	listed := cmp.Or(s.hosts.Load(), new(api.KeyHosts)).ByKey
	inherited := r.Header.Get("X-Forwarded-Host") // by an alarm, from the client that has scheduled it
	r.Host = cmp.Or(r.Host, hostByRules(settings, key), inherited, listed[api.EncodeKey(key)], listed[""], "localhost")
	r.Header.Set("X-Forwarded-Host", cmp.Or(inherited, r.Host))
	if r.Header["Forwarded"] != nil { // it names the client and the scheme
		return
	}
	r.Header.Set("X-Forwarded-Proto", cmp.Or(r.Header.Get("X-Forwarded-Proto"), s.Heard(), "https"))
	r.Header.Set("X-Forwarded-For", cmp.Or(r.Header.Get("X-Forwarded-For"), "127.0.0.1"))
}

func hostRules(settings api.Settings) []api.KeyRule {
	rules, _ := api.ParseKeyRules(settings.Keys) // the control plane has checked them
	return slices.DeleteFunc(rules, func(rule api.KeyRule) bool { return rule.Source != api.KeyFromHost })
}

func hostByRules(settings api.Settings, key []byte) string {
	for _, rule := range hostRules(settings) {
		if key == nil && rule.Suffix != "" {
			return rule.Suffix[1:]
		} else if yields(rule, key) {
			return string(key) + rule.Suffix
		}
	}
	return ""
}
