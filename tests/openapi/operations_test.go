package openapi

import (
	"math"
	"slices"

	"github.com/stead-io/stead/api"
)

// operation describes an endpoint, with requests that test it.
type operation struct {
	endpoint  string // method and path, as in controlplane.Endpoints
	id        string
	tag       string
	summary   string
	query     []string      // names of query parameters and headers in sharedParameters
	write     bool          // it is written to the log, so it accepts Idempotency-Key, If-Match and Stead-Actor
	body      any           // a value of the request's Go type, or nil
	data      string        // media type of a body that is not JSON
	managed   bool          // the requests need a cluster with replicas: 9-9 in a body is n1's session; in a path, CHANGE is the newest change, STRANDED a slot that no node serves, VERSION the ring's version and CURSOR that of the slots
	proxy     bool          // the requests need a cluster with a running proxy
	caches    bool          // the requests need a cluster of caches
	open      bool          // unknown fields in the body are ignored
	node      nodeResponses // the requests need a node that serves all slots, and responds so
	responses responses
	codes     []api.Code   // in addition to those that every request can get
	requests  []apiRequest // sent in order, all to one member; their statuses may be those of codes
}

// responses maps each status to its content by media type: a value of the Go type for JSON, or nil for text and bytes.
type (
	responses map[int]content
	content   map[string]any
)

func jsonOf(value any) content { return content{api.TypeJSON: value} }

var (
	nothing = content{}
	text    = content{"text/plain": nil}
)

// apiRequest is a request with its expected status. Headers have the form "Name: value". A body "@/path" is the
// response to a GET of that path.
type apiRequest struct {
	path    string // with its query; "" for the endpoint's path
	body    string
	status  int
	headers []string
}

const (
	nodesTag   = "nodes"
	ringTag    = "ring"
	slotsTag   = "slots"
	keysTag    = "keys"
	proxiesTag = "proxies"
	clusterTag = "cluster"
	processTag = "process"
)

var tags = []tag{
	{nodesTag, "The nodes of the service."},
	{ringTag, "Which node has which slot, now and earlier."},
	{slotsTag, "The configuration of each slot: the node that serves it, its in-sync replicas, and the planned ones."},
	{keysTag, "Sharding keys: their state, traffic and limits."},
	{jobsTag, "Jobs, which send a request to each key."},
	{proxiesTag, "The proxies."},
	{clusterTag, "Settings, members and leadership."},
	{processTag, "One member's health and metrics."},
}

// operations has a row for every endpoint. The tests try them in this order, on one member.
var operations = slices.Concat(keyListOperations, keyProgramOperations, drillOperations, restoreOperations, jobOperations, sqlOperations, nodeOperations, ringOperations, clusterOperations, creationOperations, copyOperations, eraseOperations, limitOperations, domainOperations, tokenOperations, programOperations, rebuildOperations, archiveOperations, loadOperations, serviceOperations)

// parameters are the query parameters, by name.
var parameters = map[string]parameter{
	"consistency": {Description: "default: the leader responds; linearizable: the leader responds after it has confirmed that it still leads; stale: this member responds from its own state, unless only the leader has what is asked for.",
		Schema: &schema{Type: "string", Enum: []string{"default", "linearizable", "stale"}}},
	"before":      {Description: "Only older ones than this; the field next of the previous page.", Schema: integerRange(0, integerMax)},
	"limit":       {Description: "Maximum number of items; 50 by default.", Schema: integerRange(1, 1000)},
	"erased_slot": {Name: "slot", Description: "Only this slot.", Schema: integerRange(0, 65535)},
	"nodes":       {Name: "limit", Description: "Maximum number of nodes; all by default.", Schema: integerRange(1, math.MaxInt64)},
	"node":        {Name: "after", Description: "Only nodes that follow this id: the last one of the previous page.", Schema: &schema{Type: "string"}},
	"match":       {Description: "Only nodes that have this in their id, zone or address.", Schema: &schema{Type: "string"}},
	"status":      {Description: "Only nodes with this status.", Schema: &schema{Type: "string", Enum: []string{"up", "suspect", "down"}}},
	"force":       {Description: "lossy gives up state that no other node has.", Schema: &schema{Type: "string", Enum: []string{"lossy"}}},
	"reason":      {Description: "gone says that the node is missing from its source; see gone_since. restart drains a node of rooms until it has registered again, or until the request has not been repeated for 15 s.", Schema: &schema{Type: "string", Enum: []string{api.ReasonGone, api.ReasonRestart}}},
	"window":      {Description: "The time that is summed up; 10s by default.", Schema: &schema{Type: "string", Enum: []string{"10s", "1m", "10m"}}},
	"ids":         {Name: "nodes", Description: "Only these nodes: ids, separated by commas.", Schema: &schema{Type: "string"}},
	"busiest":     {Description: "Only so many nodes, and so many proxies: the failing ones, the slow ones, then the busiest; all by default.", Schema: integerRange(1, math.MaxInt64)},
	"session":     {Description: "The node's session.", Schema: &schema{Type: "string"}},
	"other":       {Name: "force", Description: "other-cluster accepts a snapshot of another cluster. new-cluster takes only its settings and history, and removes all nodes.", Schema: &schema{Type: "string", Enum: []string{"other-cluster", "new-cluster"}}},
	"scope":       {Description: "service: only the first service. By default, a request without /services/NAME is about all services.", Schema: &schema{Type: "string", Enum: []string{"service"}}},
	"from":        {Description: "A version (7 or 1-7), a time in RFC 3339, or a change (c3), which means the ring after that change.", Schema: &schema{Type: "string"}},
	"to":          {Description: "As from; by default the present ring.", Schema: &schema{Type: "string"}},
	"after":       {Description: "Wait for something newer than this: a ring version (1-7 or 7), the version of a roster, or the id of an event.", Schema: &schema{Type: "string", Pattern: `^([0-9]+-)?[0-9]+$`}},
	"cursor":      {Name: "after", Description: "The cursor of an earlier response.", Schema: &schema{Type: "string", Pattern: `^[0-9]+-[0-9]+$`}},
	"change":      {Description: "A change (c3 or 3), in place of from and to: show what it did.", Schema: &schema{Type: "string", Pattern: "^c?[0-9]+$"}},
	"wait":        {Description: "How long to wait for something newer than after: 45s by default, at most 5m. After that, the response is 204.", Schema: &schema{Type: "string", Pattern: durationPattern}},
	"key":         {Description: "The key as form text, in which + means a space.", Schema: &schema{Type: "string"}},
	"key_hex":     {Description: "The key in hex, in place of key.", Schema: &schema{Type: "string", Pattern: `^([0-9a-fA-F]{2})+$`}},

	"no_consistency": {Name: "consistency", Description: "It is ignored.", Schema: &schema{Type: "string"}},

	"prefix":     {Description: "Only keys that begin with this, as form text.", Schema: &schema{Type: "string"}},
	"prefix_hex": {Description: "The prefix in hex, in place of prefix.", Schema: &schema{Type: "string", Pattern: `^([0-9a-fA-F]{2})*$`}},
	"key_order":  {Name: "sort", Description: "bytes (the default), requests and written begin with the highest. To get each key exactly once while keys change, page by slot.", Schema: &schema{Type: "string", Enum: []string{"bytes", "requests", "written", "key", "slot"}}},
	"keys":       {Name: "limit", Description: "Maximum number of keys; 100 by default.", Schema: integerRange(1, api.KeyPageMax)},
	"host":       {Description: "Only this host, and the wildcard above it.", Schema: &schema{Type: "string"}},
	"revision":   {Name: "after", Description: "The revision that the proxy has.", Schema: &schema{Type: "string", Pattern: `^[0-9]+-[0-9]+$`}},
	"next_keys":  {Name: "after", Description: "The field next of the previous page.", Schema: &schema{Type: "string"}},
	"lines":      {Name: "limit", Description: "Maximum number of lines; 1,000 by default, and with since all.", Schema: integerRange(1, api.KeyLogLinesMax)},
	"next_lines": {Name: "after", Description: "Only later lines than those of an earlier response: its field next.", Schema: &schema{Type: "string"}},

	"lines_since": {Name: "since", Description: "Only lines from this time on, in RFC 3339.", Schema: &schema{Type: "string"}},
	"month":       {Description: "The month, such as 2027-01; this one by default.", Schema: &schema{Type: "string"}},
	"first_day":   {Name: "from", Description: "The first day in UTC, such as 2027-01-15, in place of month.", Schema: &schema{Type: "string"}},
	"last_day":    {Name: "to", Description: "The last day; today by default.", Schema: &schema{Type: "string"}},

	"changes_since": {Name: "since", Description: "Only changes from this time on, in RFC 3339.", Schema: &schema{Type: "string"}},
	"changes_until": {Name: "until", Description: "Only changes up to this time, in RFC 3339.", Schema: &schema{Type: "string"}},

	"at":           {Description: "A point of the history: a time in RFC 3339, a version (7 or 1-7), or a change (c3), which means the ring after that change.", Schema: &schema{Type: "string"}},
	"at_version":   {Name: "version", Description: "A version (7 or 1-7), in place of at.", Schema: &schema{Type: "string", Pattern: `^([0-9]+-)?[0-9]+$`}},
	"change_kinds": {Name: "kind", Description: "Only changes of these kinds, separated by commas. A plan also has the kinds of its edits.", Schema: &schema{Type: "string"}},
	"change_node":  {Name: "node", Description: "Only changes about this node, and plans that edit it.", Schema: &schema{Type: "string"}},
	"actor":        {Description: "Only changes by this actor: the whole text, or a name in it.", Schema: &schema{Type: "string"}},
	"no_data":      {Description: "true leaves out what does not change the ring, such as sign-ups.", Schema: &schema{Type: "boolean"}},
	"people":       {Description: "true leaves out what Stead and its nodes have done by themselves.", Schema: &schema{Type: "boolean"}},
	"first_time":   {Name: "since", Description: "The first time, in RFC 3339; by default the beginning of the history.", Schema: &schema{Type: "string"}},
	"last_time":    {Name: "until", Description: "The last time, in RFC 3339; by default the present.", Schema: &schema{Type: "string"}},
}

func integerRange(least, most int64) *schema {
	return &schema{Type: "integer", Minimum: &least, Maximum: &most}
}
