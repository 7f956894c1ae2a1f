package api

import (
	"cmp"
	"regexp"
	"slices"
)

// Limits of services and routes.
const (
	// Limit (cluster): the services of a cluster, including the first.
	ServicesMax = 100
	// Limit (cluster): the characters in the name of an added service.
	addedNameMax = 32
	// Limit (proxies): the routes of a service.
	RoutesMax = 100
	// Limit (proxies): the bytes of a route.
	RouteLengthMax = 1024
)

// ServicesPrefix and a service's name come before the paths of that service's API. Paths without them are those of the first service.
const ServicesPrefix = "/services/"

// Kinds of changes.
const (
	// ChangeKindRoutes gives a service other routes.
	ChangeKindRoutes = "routes"
	// ChangeKindService adds or removes a service, or frees its routes. It is in the history of the first service.
	ChangeKindService = "service"
)

// KeysDefault are the key rules that a new service gets.
var KeysDefault = []string{"header:X-Shard-Key", "path:/kv/{key}"}

var serviceNamePattern = regexp.MustCompile(`^[a-z0-9]([a-z0-9-]*[a-z0-9])?$`)

// ValidateAddedName refuses a name for a service that is added to a cluster. Such a name becomes a part of paths, units and DNS names.
func ValidateAddedName(name string) *Problem {
	if len(name) <= addedNameMax && serviceNamePattern.MatchString(name) {
		return nil
	}
	return NewProblem(CodeInvalid, "%q is not 1 to %d of a-z, 0-9 and -, with no - at an end", Truncate(name), addedNameMax).InField("name")
}

// ServiceAdd is the body of POST /v1/services. Only Name is required. The settings are those of [Settings], and zero means the default.
type ServiceAdd struct {
	Name string `json:"name"`
	// Routes say which requests the service gets: HOST, HOST/PATH or /PATH. A host can begin with "*.".
	Routes []string `json:"routes,omitempty"`
	// Stateless says that the service has no keys: any node can serve any request.
	Stateless  bool       `json:"stateless,omitempty"`
	Cache      bool       `json:"cache,omitempty"`
	Sessions   Sessions   `json:"sessions,omitempty"` // in place of Keys and NoKey
	State      State      `json:"state,omitempty"`    // managed, or none with Stateless, Cache or Sessions
	Keys       []string   `json:"keys,omitempty"`     // KeysDefault, or url with Cache
	NoKey      NoKey      `json:"no_key,omitempty"`
	SlotBits   int        `json:"slot_bits,omitempty"` // SlotBitsDefault, or the fewest for Groups
	Groups     Groups     `json:"groups,omitempty"`
	Replicas   int        `json:"replicas,omitempty"`    // by default, managed state has as many as there are nodes
	MinInSync  int        `json:"min_in_sync,omitempty"` // by default 2 with three replicas, otherwise 1
	OnLastCopy OnLastCopy `json:"on_last_copy,omitempty"`
}

// Settings returns the settings of the new service, without a hash key.
func (a ServiceAdd) Settings() (Settings, *Problem) {
	s := Settings{
		Service: a.Name, State: StateManaged, Keys: KeysDefault, NoKey: NoKeyReject, SlotBits: SlotBitsDefault, Hash: HashSipHash24,
		Cache: a.Cache || a.Stateless, Groups: a.Groups, Sessions: a.Sessions.Stored(),
	}
	switch {
	case a.Stateless && (a.Cache || len(a.Keys) > 0 || cmp.Or(a.NoKey, NoKeyAny) != NoKeyAny || cmp.Or(a.State, StateNone) != StateNone):
		return s, NewProblem(CodeInvalid, "a stateless service has no keys and no state, and is no cache").InField("stateless")
	case s.HasSessions() && (len(a.Keys) > 0 || cmp.Or(a.NoKey, NoKeyAny) != NoKeyAny):
		return s, NewProblem(CodeInvalid, "sessions take the place of key rules: leave out keys and no-key").InField("sessions")
	case s.HasSessions():
		s.State, s.Keys, s.NoKey = StateNone, []string{}, NoKeyAny
	case a.Stateless:
		s.State, s.Keys, s.NoKey, s.SlotBits = StateNone, []string{}, NoKeyAny, SlotBitsMin
	case a.Cache:
		s.State, s.Keys = StateNone, []string{string(KeyFromURL)}
	case a.Groups > 0:
		s.SlotBits = a.Groups.SlotBits()
	}
	if len(a.Keys) > 0 {
		s.Keys = a.Keys
	}
	s.State, s.NoKey, s.SlotBits = cmp.Or(a.State, s.State), cmp.Or(a.NoKey, s.NoKey), cmp.Or(a.SlotBits, s.SlotBits)
	s.Replicas, s.AutoReplicas = cmp.Or(a.Replicas, 1), a.Replicas == 0 && s.State == StateManaged
	s.AutoMinInSync = a.MinInSync == 0 && (s.AutoReplicas || s.Replicas == ReplicasMax)
	if a.MinInSync != 1 {
		s.MinInSync = a.MinInSync
	}
	if a.OnLastCopy != OnLastCopyWait {
		s.OnLastCopy = a.OnLastCopy
	}
	return s.WithoutNodes(), s.validateSessions()
}

// IsStateless reports whether the service has no keys. Its nodes then count as caches that hold nothing.
func (s Settings) IsStateless() bool { return s.Cache && s.NoKey == NoKeyAny && len(s.Keys) == 0 }

// Service describes one service of a cluster.
type Service struct {
	Name string `json:"name"`
	// Cluster is the service's own id. Its rings and nodes have it where those of the first service have the id of the cluster.
	// It and State are missing only for a service that was removed earlier.
	Cluster   ClusterID `json:"cluster,omitempty"`
	Routes    []string  `json:"routes,omitempty"`
	State     State     `json:"state,omitempty"`
	Cache     bool      `json:"cache,omitempty"`
	Stateless bool      `json:"stateless,omitempty"`
	Sessions  Sessions  `json:"sessions,omitempty"`
	Nodes     NodeCount `json:"nodes"`
}

// RemovedService has the routes of a service that was removed. Their requests get 404, so that no other service gets them by accident.
type RemovedService struct {
	Name   string   `json:"name"`
	Routes []string `json:"routes"`
}

// ServiceList is the response to GET /v1/services.
type ServiceList struct {
	// Services begins with the first service. The others follow by name.
	Services []Service        `json:"services"`
	Removed  []RemovedService `json:"removed,omitempty"` // by name
	// Digest identifies the names, ids and routes in the list. It is empty for a cluster with one service and no routes.
	Digest string `json:"digest,omitempty"`
}

// Find returns the service with a name, or the first one if the name is empty. It returns nil if there is none.
func (l ServiceList) Find(name string) *Service {
	i := slices.IndexFunc(l.Services, func(s Service) bool { return name == "" || s.Name == name })
	if i < 0 {
		return nil
	}
	return &l.Services[i]
}

// ServiceChanged is the response to a change of the list of services. All proxies that are up have the change, unless Note names them.
type ServiceChanged struct {
	Service Service `json:"service"` // after the change, or before its removal
	Note    string  `json:"note,omitempty"`
}
