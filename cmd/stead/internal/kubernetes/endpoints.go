package kubernetes

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
)

// EndpointSlice is a part of the endpoints of a Service, all with the same ports and kind of address.
type EndpointSlice struct {
	AddressType string         `json:"addressType"` // IPv4, IPv6 or FQDN
	Ports       []EndpointPort `json:"ports"`
	Endpoints   []Endpoint     `json:"endpoints"`
}

// EndpointPort is a port of the Service: its name there, and its number at the pods.
type EndpointPort struct {
	Name     string `json:"name"`
	Port     uint16 `json:"port"`
	Protocol string `json:"protocol"`
}

// Endpoint is usually a pod.
type Endpoint struct {
	Addresses  []string `json:"addresses"` // only the first one has a meaning
	Hostname   string   `json:"hostname"`
	Conditions struct {
		Ready       *bool `json:"ready"`   // nil means true
		Serving     *bool `json:"serving"` // ready, or ready except that it terminates; nil means true
		Terminating bool  `json:"terminating"`
	} `json:"conditions"`
	TargetRef struct {
		Name string `json:"name"`
	} `json:"targetRef"`
}

// Serves reports whether the endpoint should get new requests. With publishNotReadyAddresses, a pod that terminates is still ready.
func (e Endpoint) Serves() bool {
	isReady := e.Conditions.Ready == nil || *e.Conditions.Ready
	return isReady && !e.Conditions.Terminating && len(e.Addresses) > 0
}

// HasEnded reports whether the endpoint terminates, and no longer serves.
func (e Endpoint) HasEnded() bool {
	return e.Conditions.Terminating && e.Conditions.Serving != nil && !*e.Conditions.Serving
}

// EndpointSlices returns those of a Service, all as of one moment. A Service that does not exist has none.
func (a *API) EndpointSlices(ctx context.Context, service string) ([]EndpointSlice, error) {
	var list struct {
		Items []EndpointSlice `json:"items"`
	}
	query := url.Values{"labelSelector": {"kubernetes.io/service-name=" + service}}
	if err := a.call(ctx, http.MethodGet, "apis/discovery.k8s.io/v1", "endpointslices?"+query.Encode(), nil, &list); err != nil {
		return nil, fmt.Errorf("cannot list EndpointSlices: %w", err)
	}
	return list.Items, nil
}
