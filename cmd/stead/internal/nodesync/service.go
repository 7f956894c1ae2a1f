package nodesync

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/kubernetes"
	"github.com/stead-io/stead/cmd/stead/internal/nodesync/decide"
)

var servicePattern = regexp.MustCompile(`^([a-z0-9][a-z0-9-]{0,62})(?::([a-z0-9-]+))?$`)

// Service is a source with the pods of a Kubernetes Service that are ready and do not terminate. It also knows which pods have ended.
type Service struct {
	API  *kubernetes.API
	name string
	port string // a name, or the number at the pods; "": the only one
}

// NewService returns the source for SERVICE or SERVICE:PORT. The caller sets its API.
func NewService(name string) (Service, error) {
	parts := servicePattern.FindStringSubmatch(name)
	if parts == nil {
		return Service{}, fmt.Errorf("%q is not SERVICE or SERVICE:PORT, for a Service in this pod's namespace", api.Truncate(name))
	}
	return Service{name: parts[1], port: parts[2]}, nil
}

// Name implements Source. It lacks the port, because pods keep their names when that changes.
func (s Service) Name() string { return "kubernetes:" + s.API.Namespace + "/" + s.name }

// Read implements Source. A pod can be in several slices, such as one for each kind of address. It gets its lowest address, IPv4 first.
func (s Service) Read(ctx context.Context) (answer decide.Answer, err error) {
	list, err := s.API.EndpointSlices(ctx, s.name)
	if err != nil {
		return answer, err
	}
	if len(list) == 0 {
		return answer, errors.New("there is no such Service, or it has no EndpointSlices")
	}
	addresses := make(map[api.NodeID]netip.AddrPort)
	answer.Others = make(map[decide.Place]decide.Fate)
	var lacksPort error
	for _, slice := range list {
		for _, endpoint := range slice.Endpoints {
			port, err := s.portOf(slice)
			addPod(answer.Others, endpoint, port)
			if !endpoint.Serves() {
				continue
			}
			if err != nil && s.port == "" {
				return answer, err
			}
			if err != nil { // during a rollout, only some pods may have it
				lacksPort = err
				continue
			}
			ip, err := netip.ParseAddr(endpoint.Addresses[0])
			if err != nil {
				return answer, fmt.Errorf("the endpoint %q has no IP address", api.Truncate(endpoint.Addresses[0]))
			}
			address := netip.AddrPortFrom(ip, port)
			id := idOfEndpoint(endpoint, address)
			if other, isListed := addresses[id]; !isListed || address.Compare(other) < 0 {
				addresses[id] = address
			}
		}
	}
	if len(addresses) == 0 {
		return answer, lacksPort
	}
	for _, id := range slices.Sorted(maps.Keys(addresses)) {
		answer.Servers = append(answer.Servers, decide.Server{ID: id, Address: addresses[id].String()})
	}
	return answer, nil
}

// addPod notes that a pod has its address, unless it has ended. The fate counts only if no slice has the pod as one that serves.
func addPod(pods map[decide.Place]decide.Fate, endpoint kubernetes.Endpoint, port uint16) {
	if len(endpoint.Addresses) == 0 || endpoint.HasEnded() {
		return
	}
	ip, _ := netip.ParseAddr(endpoint.Addresses[0]) // no node has an invalid one
	fate := decide.Missing
	if endpoint.Conditions.Terminating {
		fate = decide.Stopping
	}
	pods[decide.Place{ID: idOfEndpoint(endpoint, netip.AddrPortFrom(ip, port)), IP: ip}] = fate
}

// idOfEndpoint prefers the pod's name, because the pods of a Deployment can share a host name.
func idOfEndpoint(endpoint kubernetes.Endpoint, address netip.AddrPort) api.NodeID {
	if name := cmp.Or(endpoint.TargetRef.Name, endpoint.Hostname); name != "" {
		return idOfName(name)
	}
	return idOfAddress(address.String())
}

func (s Service) portOf(slice kubernetes.EndpointSlice) (uint16, error) {
	var matching []uint16
	var all []string
	for _, port := range slice.Ports {
		if port.Port == 0 || cmp.Or(port.Protocol, "TCP") != "TCP" {
			continue
		}
		number := strconv.Itoa(int(port.Port))
		all = append(all, s.name+":"+cmp.Or(port.Name, number))
		if s.port == "" || s.port == port.Name || s.port == number {
			matching = append(matching, port.Port)
		}
	}
	switch {
	case len(all) == 0:
		return 0, errors.New("its pods have no TCP port")
	case len(slices.Compact(matching)) != 1:
		return 0, fmt.Errorf("choose one of its pods' ports: %s", strings.Join(all, ", "))
	}
	return matching[0], nil
}
