package api

import (
	"cmp"
	"fmt"
	"net"
	"net/url"
)

// TargetGroup is a process whose metrics Prometheus can collect. GET /v1/targets returns a list of them, in the format of
// Prometheus's http_sd.
type TargetGroup struct {
	Targets []string     `json:"targets"` // one host:port
	Labels  TargetLabels `json:"labels"`
}

// TargetLabels are the labels that Prometheus adds to a process's metrics. No metric of that process has a label of the same name, which
// Prometheus would rename.
type TargetLabels struct {
	Instance string `json:"instance"`             // the id of a node or proxy, or the name of a member
	Role     string `json:"stead_role"`           // member, proxy or node
	Zone     string `json:"stead_zone,omitempty"` // of a node
	Service  string `json:"service,omitempty"`    // of a node, if the cluster has several
	Scheme   string `json:"__scheme__"`           // http or https
	Path     string `json:"__metrics_path__"`     // of the metrics
}

// MetaMetrics is the entry of Registration.Meta that has the URL of the node's metrics, such as http://10.0.0.21:9113/metrics. A URL
// without a host, such as http://:9113/metrics, has the host of the node's address.
const MetaMetrics = "stead.metrics"

// MetricsURL returns the URL in the entry [MetaMetrics], with a host, or nil if there is no such entry.
func (r Registration) MetricsURL() (*url.URL, error) {
	text, isGiven := r.Meta[MetaMetrics]
	if !isGiven {
		return nil, nil
	}
	invalid := fmt.Errorf("%s is %q; it must be a URL with a port and a path, such as http://:9113/metrics", MetaMetrics, Truncate(text))
	parsed, err := url.Parse(text)
	if err != nil {
		return nil, invalid
	}
	own, _, _ := net.SplitHostPort(HostPort(r.Address)) // ValidateAddress refuses an empty host
	parsed.Host = net.JoinHostPort(cmp.Or(parsed.Hostname(), own), parsed.Port())
	isHTTP := parsed.Scheme == "http" || parsed.Scheme == "https"
	hasOtherParts := parsed.User != nil || parsed.RawQuery != "" || parsed.Fragment != ""
	if !isHTTP || hasOtherParts || parsed.Path == "" || ValidateAddress(parsed.Host) != nil {
		return nil, invalid
	}
	return parsed, nil
}
