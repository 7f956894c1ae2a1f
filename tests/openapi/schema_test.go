package openapi

import (
	"math"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
)

// integerMax is 2^53-1, the largest integer that every JSON reader represents exactly.
const integerMax = 1<<53 - 1

const (
	namePattern     = `^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$`
	hex32Pattern    = `^[0-9a-f]{32}$`
	durationPattern = `^[-+]?(0|(([0-9]+(\.[0-9]*)?|\.[0-9]+)(ns|us|µs|μs|ms|s|m|h))+)$`
)

// plain has the types with their own JSON form, which is a single value.
var plain = map[reflect.Type]*schema{
	reflect.TypeFor[time.Time]():     {Type: "string", Format: "date-time"},
	reflect.TypeFor[[]byte]():        {Type: "string", ContentEncoding: "base64"},
	reflect.TypeFor[api.Duration]():  {Type: "string", Pattern: durationPattern, Description: "A Go duration string: 250ms, 2s, 1h30m."},
	reflect.TypeFor[api.Latencies](): {Type: "string", Pattern: `^([0-9]+:[0-9]+( [0-9]+:[0-9]+)*)?$`},
	reflect.TypeFor[api.QueryRows](): {Type: "array", Items: &schema{Type: "array", Items: &schema{}}},
	reflect.TypeFor[api.NodeID]():    {Type: "string", Pattern: namePattern},
	reflect.TypeFor[api.ProxyID]():   {Type: "string", Pattern: namePattern},
	reflect.TypeFor[api.ClusterID](): {Type: "string", Pattern: hex32Pattern},
	reflect.TypeFor[api.StoreID]():   {Type: "string", Pattern: hex32Pattern},
	reflect.TypeFor[api.MemberID]():  {Type: "string", Pattern: `^[A-Za-z0-9][A-Za-z0-9._-]{0,63}-[0-9a-f]{16}$`},
	reflect.TypeFor[api.SessionID](): {Type: "string", Pattern: `^[0-9]+-[0-9]+$`},
	reflect.TypeFor[api.EventID]():   {Type: "string", Pattern: `^[0-9]+-[0-9]+$`},
}

// open has the string types whose constants are only some of their values.
var open = []reflect.Type{reflect.TypeFor[api.Life](), reflect.TypeFor[api.Sessions]()}

// constraints has limits and formats of fields, which their Go types do not show.
var constraints = map[string]func(*schema){
	"Registration.weight":        within(api.WeightMin, api.WeightMax),
	"Registration.slot_bits":     within(0, api.SlotBitsMax),
	"Registration.address":       upTo(api.AddressMax),
	"Registration.nonce":         upTo(api.MetaTextMax),
	"NodePatch.weight":           within(api.WeightMin, api.WeightMax),
	"Settings.slot_bits":         within(api.SlotBitsMin, api.SlotBitsMax),
	"Settings.replicas":          within(1, api.ReplicasMax),
	"Settings.direct":            within(0, api.DirectMax),
	"SettingsPatch.direct":       within(0, api.DirectMax),
	"Settings.hash_key":          formed(hex32Pattern),
	"Settings.hash":              func(s *schema) { s.Enum = []string{api.HashSipHash24} },
	"Check.failures":             within(0, api.CheckFailuresMax),
	"Check.port":                 within(0, 65535),
	"Check.service":              upTo(api.CheckTextMax),
	"Check.http":                 formed(`^/`),
	"RingNode.id":                formed(`^([A-Za-z0-9][A-Za-z0-9._-]{0,63})?$`), // empty in a delta: the index is free
	"RingJSON.digest":            formed(`^[0-9a-f]{64}$`),
	"RingDelta.digest":           formed(`^[0-9a-f]{64}$`),
	"Location.key_hex":           formed(`^([0-9a-f]{2})+$`),
	"Location.hash":              formed(`^[0-9a-f]{16}$`),
	"Problem.status":             within(400, 599),
	"Limits.concurrency":         within(api.Unlimited, api.LimitCountMax),
	"Limits.bytes":               within(api.Unlimited, api.LimitBytesMax),
	"LimitChange.concurrency":    within(api.Unlimited, api.LimitCountMax),
	"LimitChange.bytes":          within(api.Unlimited, api.LimitBytesMax),
	"Limits.memory":              within(api.Unlimited, api.LimitBytesMax),
	"Limits.processes":           within(api.Unlimited, api.LimitProcessesMax),
	"LimitChange.memory":         within(api.Unlimited, api.LimitBytesMax),
	"LimitChange.processes":      within(api.Unlimited, api.LimitProcessesMax),
	"NodeLoad.placed":            within(-integerMax, integerMax),
	"RingPrimaries.primaries":    func(s *schema) { s.Items = integerRange(-1, integerMax) },
	"RingPlan.modulo":            orNull,
	"Links.lost":                 orNull,
	"ErasureReport.results":      orNull,
	"FileReport.kinds":           orNull,
	"Peers.known":                orNull,
	"SlotReport.slots":           orNull,
	"NewJob.first":               within(0, math.MaxInt64),
	"Job.first":                  within(0, math.MaxInt64),
	"PlanProblem.node":           formed(`^([A-Za-z0-9][A-Za-z0-9._-]{0,63})?$`), // empty if the problem is about no node
	"SettingsPatch.balance":      oneOf("", "count", "load"),
	"SettingsPatch.on_last_copy": oneOf("", "recreate", "wait"),
	"SlotMove.slot":              optional,
	"JobKeys.keys":               optional,
	"Problem.type":               formed(`^urn:stead:problem:[a-z_]+$`),
}

func within(least, most int64) func(*schema) {
	return func(s *schema) { s.Minimum, s.Maximum = &least, &most }
}

func orNull(s *schema) { s.Type = []any{s.Type, "null"} }

func oneOf(words ...string) func(*schema) {
	return func(s *schema) { s.Ref, s.Type, s.Enum = "", "string", words }
}

// optional is for a field that Go always sends, and that members do not require.
func optional(s *schema) { s.isOptional = true }

func upTo(length int) func(*schema) { return func(s *schema) { s.MaxLength = &length } }

func formed(pattern string) func(*schema) {
	return func(s *schema) { s.Ref, s.Type, s.Pattern = "", "string", pattern }
}

// schemaNames has the types whose schema keeps the name of the first published document: client generators derive type
// names from it.
var schemaNames = map[string]string{
	"BeatResponse":       "Beaten",
	"ChangeResponse":     "Changed",
	"EvictResponse":      "Evicted",
	"MaintenanceRequest": "MaintenanceAsk",
	"NodeErrors":         "NodeTrouble",
	"PlanProblem":        "PlanBlock",
	"PlanRequest":        "PlanAsk",
	"ProposalResult":     "SlotVerdict",
	"ProposalResults":    "SlotVerdicts",
	"ProxyBeatResponse":  "ProxyBeaten",
	"RegisterResponse":   "Registered",
	"RollbackRequest":    "RollbackAsk",
	"RosterEntry":        "RosterItem",
	"RosterVersion":      "RosterMark",
}

// schemaName returns the name of a Go type's schema.
func schemaName(goName string) string {
	if name, differs := schemaNames[goName]; differs {
		return name
	}
	return goName
}

var word = regexp.MustCompile(`\w+`)

// renameTypes replaces the names of Go types in a comment by those of their schemas.
func renameTypes(comment string) string { return word.ReplaceAllStringFunc(comment, schemaName) }

// reflector converts Go types to schemas. Named types become components.
type reflector struct {
	source *source
	strict map[string]bool // components that allow no other fields
	schema map[string]*schema
	used   map[string]bool // keys of constraints that were used
}

// of returns the schema of a type, or a reference to it if the type has a name.
func (r *reflector) of(t reflect.Type) *schema {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	hasName := t.Name() != "" && t.PkgPath() != "" && t.PkgPath() != "time"
	if form, known := plain[t]; known && !hasName {
		return copied(form)
	}
	if !hasName {
		return r.unnamed(t)
	}
	name := schemaName(t.Name())
	if _, made := r.schema[name]; !made {
		r.schema[name] = nil // a type may contain itself
		r.schema[name] = r.named(t)
	}
	return &schema{Ref: "#/components/schemas/" + name}
}

func (r *reflector) named(t reflect.Type) *schema {
	made := &schema{}
	switch form, known := plain[t]; {
	case known:
		made = copied(form)
	case t.Kind() == reflect.Struct:
		made = r.object(t)
	default:
		made = r.unnamed(t)
	}
	if t.Kind() == reflect.String && !slices.Contains(open, t) {
		made.Enum = r.source.values[t.Name()]
		slices.Sort(made.Enum)
	}
	if text := r.source.types[t.Name()]; text != "" {
		made.Description = renameTypes(text)
	}
	return made
}

func (r *reflector) unnamed(t reflect.Type) *schema {
	bounded := func(most int64) *schema {
		return &schema{Type: "integer", Minimum: new(int64), Maximum: &most}
	}
	switch t.Kind() {
	case reflect.String:
		return &schema{Type: "string"}
	case reflect.Bool:
		return &schema{Type: "boolean"}
	case reflect.Float64:
		return &schema{Type: "number"}
	case reflect.Uint8, reflect.Uint16:
		return bounded(1<<t.Bits() - 1)
	case reflect.Int, reflect.Int64, reflect.Uint, reflect.Uint32, reflect.Uint64: // constraints has the few that can be negative
		return bounded(integerMax)
	case reflect.Slice:
		return &schema{Type: "array", Items: r.of(t.Elem())}
	case reflect.Map:
		return &schema{Type: "object", AdditionalProperties: r.of(t.Elem())}
	case reflect.Struct:
		return r.object(t)
	default:
		panic("tests/openapi does not know how " + t.String() + " travels: add it to plain")
	}
}

// object lists the fields of a struct, including those of embedded structs. A field is required unless its tag has
// omitempty or omitzero.
func (r *reflector) object(t reflect.Type) *schema {
	made := &schema{Type: "object", Properties: map[string]*schema{}}
	r.addFields(made, t)
	slices.Sort(made.Required)
	if r.strict[t.Name()] {
		made.AdditionalProperties = false
	}
	return made
}

func (r *reflector) addFields(object *schema, t reflect.Type) {
	for field := range t.Fields() {
		name, options, _ := strings.Cut(field.Tag.Get("json"), ",")
		switch {
		case field.Anonymous:
			r.addFields(object, field.Type)
			continue
		case name == "-" || !field.IsExported():
			continue
		case name == "":
			panic(t.String() + "." + field.Name + " travels without a json tag")
		}
		property := copied(r.of(field.Type))
		if text := r.source.comment(t, field); text != "" {
			property.Description = renameTypes(text)
		}
		if narrow := constraints[t.Name()+"."+name]; narrow != nil {
			narrow(property)
			r.used[t.Name()+"."+name] = true
		}
		object.Properties[name] = property
		isOptional := strings.Contains(options, "omitempty") || strings.Contains(options, "omitzero")
		property.emptyIsAbsent = isOptional && field.Type.Kind() != reflect.Pointer
		if !isOptional && !property.isOptional {
			object.Required = append(object.Required, name)
		}
	}
}

func copied(from *schema) *schema {
	to := *from
	return &to
}

// markStrict marks the type of a request and all types in it: they allow no other fields.
func (r *reflector) markStrict(t reflect.Type) {
	for t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice || t.Kind() == reflect.Map {
		t = t.Elem()
	}
	if t.Kind() != reflect.Struct || plain[t] != nil || r.strict[t.Name()] {
		return
	}
	r.strict[t.Name()] = true
	for field := range t.Fields() {
		r.markStrict(field.Type)
	}
}
