package trial

import (
	"bytes"
	"cmp"
	"io"
	"net/http"
	"net/url"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/routetable"
	"github.com/stead-io/stead/internal/site"
)

// Request is a GET.
type Request struct {
	host, target string
	header       [2]string
	body         []byte
	isAnyHost    bool // the key is the URL, so another host only makes another key
}

// NewRequest returns a request for a key of letters, digits and hyphens. The zero rule is for a service without keys.
func NewRequest(rule api.KeyRule, key string) Request {
	r := Request{isAnyHost: rule.Source == api.KeyFromURL}
	if r.target, r.header, r.body = site.Place(rule, []byte(key)); strings.EqualFold(r.header[0], "Host") {
		r.host, r.header = r.header[1], [2]string{}
	}
	return r
}

// Aim returns the request with a host and a path that lead to one of the services. It keeps those that have the key, so no route may fit.
func (r Request) Aim(services api.ServiceList, service api.ClusterID) (aimed Request, isPossible bool) {
	candidates := []Request{r}
	for _, listed := range services.Services {
		for _, route := range listed.Routes {
			if listed.Cluster == service {
				candidates = append(candidates, r.along(route))
			}
		}
	}
	table := routetable.New(services)
	for _, candidate := range candidates {
		choice, problem := table.Choose([]byte(cmp.Or(candidate.host, anyHost)), []byte(candidate.target), routetable.Listed{})
		if problem == nil && services.Services[choice.Service].Cluster == service {
			return candidate, true
		}
	}
	return r, false
}

const anyHost = "localhost"

func (r Request) along(route string) Request {
	host, prefix := routetable.Split(route)
	if r.host == "" || r.isAnyHost {
		r.host = strings.Replace(host, "*", "scratch", 1)
	}
	if path, _, _ := strings.Cut(r.target, "?"); path == "/" {
		r.target = strings.TrimSuffix(prefix, "/") + r.target
	}
	return r
}

func (r Request) build(scheme string) *http.Request {
	request := &http.Request{Method: http.MethodGet, URL: &url.URL{Scheme: scheme, Host: cmp.Or(r.host, anyHost), Opaque: r.target}, Header: http.Header{}}
	if r.header[0] != "" {
		request.Header.Set(r.header[0], r.header[1])
	}
	request.Header.Set(api.HeaderShow, "node")
	if r.body != nil {
		request.Body, request.ContentLength = io.NopCloser(bytes.NewReader(r.body)), int64(len(r.body))
	}
	return request
}
