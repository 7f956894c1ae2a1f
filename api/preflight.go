package api

import "slices"

// IsPreflight reports whether a request is a browser's CORS preflight. hasHeader reports whether the request has a header.
func IsPreflight(method string, hasHeader func(name string) bool) bool {
	return method == "OPTIONS" && hasHeader("Origin") && hasHeader("Access-Control-Request-Method")
}

// PassesPreflights reports whether a preflight without a key goes to any node. That is so if a rule reads a header, a cookie or the body,
// which a preflight cannot have. Where all rules read the URL, a preflight without a key is for a request that would be refused.
func (s Settings) PassesPreflights() bool {
	rules, _ := ParseKeyRules(s.Keys) // the control plane has checked them
	return slices.ContainsFunc(rules, func(rule KeyRule) bool {
		return rule.Source == KeyFromHeader || rule.Source == KeyFromCookie || rule.ReadsBody()
	})
}
