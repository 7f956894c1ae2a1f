package linktoken

import (
	"crypto/cipher"
	"crypto/hmac"
	"crypto/sha256"
	"net/http"
	"net/url"
	"strings"
	"time"
)

// A browser that is redirected from the proxy to a node and back forgets where the request came from: it sends "Origin: null", leaves out
// cookies and Authorization, and lets the page read the response only with CORS (Fetch standard, "HTTP-redirect fetch"). A return token
// tells the proxy that such a request is one of the service's own pages.

const (
	// ReturnParameter is the name of a return token in the query.
	ReturnParameter = "stead-return="
	// returnLifetime is how long a return token is valid. Node and proxy have different clocks.
	returnLifetime = 2 * time.Minute
)

var (
	// PageHeaders are the fields that a browser removes or changes on its way back to the proxy.
	PageHeaders = []string{"Authorization", "Cookie", "Origin", "Referer", "Sec-Fetch-Site"}
	// AddressHeaders are the fields with the client's address.
	AddressHeaders = []string{"Forwarded", "X-Forwarded-For"}
)

// returnKey returns the key that all nodes and proxies of a cluster have.
func returnKey(hashKey string) cipher.AEAD {
	mac := hmac.New(sha256.New, []byte(hashKey))
	mac.Write([]byte(ReturnParameter))
	return NewKey([32]byte(mac.Sum(nil)))
}

// AddReturn returns the Location of a response to a page's request: with a return token if it redirects to the request's own origin, and the
// token fits. hashKey is the cluster's.
func AddReturn(hashKey string, r Request, status int, location string, now time.Time) string {
	method := methodAfter(status, r.Method)
	from, err := url.Parse(r.Base + r.Target)
	if err != nil || method == "" {
		return location
	}
	to, err := from.Parse(location)
	if err != nil || !strings.EqualFold(originOf(to), r.Base) {
		return location
	}
	next := Request{Method: method, Target: to.RequestURI(), Base: r.Base, Header: make(http.Header), Expires: now.Add(returnLifetime).UnixMilli()}
	for _, names := range [][]string{PageHeaders, AddressHeaders} {
		for _, name := range names {
			next.Header[name] = r.Header[name]
		}
	}
	target, err := Add(next.Target, ReturnParameter, next.Seal(returnKey(hashKey), nil))
	if err != nil {
		return location
	}
	if to.Fragment != "" {
		target += "#" + to.EscapedFragment()
	}
	return r.Base + target
}

// methodAfter returns the method with which a browser follows a response; empty: it is no redirect.
func methodAfter(status int, method string) string {
	switch status {
	case http.StatusMovedPermanently, http.StatusFound:
		if method == http.MethodPost {
			return http.MethodGet
		}
		return method
	case http.StatusSeeOther:
		return http.MethodGet
	case http.StatusTemporaryRedirect, http.StatusPermanentRedirect:
		return method
	default:
		return ""
	}
}

func originOf(u *url.URL) string {
	defaultPort := ":80"
	if u.Scheme == "https" {
		defaultPort = ":443"
	}
	return u.Scheme + "://" + strings.TrimSuffix(u.Host, defaultPort)
}

// CutReturn returns what the return token of a link holds, and the link without it. found is false unless the cluster has made the token.
// The caller checks what the token is for. Its Expires is in Unix time.
func CutReturn(hashKey, link string) (r Request, target string, found bool) {
	target, sealed, found := Cut(link, ReturnParameter)
	if found {
		r, found = Open(returnKey(hashKey), sealed)
	}
	return r, target, found
}
