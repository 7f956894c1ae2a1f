package api

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"
)

// ProblemType is the media type of error responses (RFC 9457).
const ProblemType = "application/problem+json"

// Code identifies a kind of error. Later versions may add codes, but never rename one. [Codes] has the status and the
// meaning of each.
type Code string

// Codes of the control API.
const (
	CodeInvalid          Code = "invalid"
	CodeTooLarge         Code = "too_large"
	CodeUnauthenticated  Code = "unauthenticated"
	CodeForbidden        Code = "forbidden"
	CodeNotFound         Code = "not_found"
	CodeMethodNotAllowed Code = "method_not_allowed"
	CodeNotAcceptable    Code = "not_acceptable"
	CodeNodeUnknown      Code = "node_unknown"
	CodeNodeIDInUse      Code = "node_id_in_use"
	CodeNodeAlive        Code = "node_alive"
	CodeExistingData     Code = "existing_data"
	CodeProxyIDInUse     Code = "proxy_id_in_use"
	CodeAddressInUse     Code = "address_in_use"
	CodeAddressRefused   Code = "address_refused"
	CodeStaleBoot        Code = "stale_boot"
	CodeUnknownSession   Code = "unknown_session"
	CodeServiceMismatch  Code = "service_mismatch"
	CodeServiceUnknown   Code = "service_unknown"
	CodeNoRoute          Code = "no_route"
	CodeAmbiguousPath    Code = "ambiguous_path"
	CodeRingGeometry     Code = "ring_geometry"
	CodeLastCopy         Code = "last_copy"
	CodeLastNode         Code = "last_node"
	CodeNoNodes          Code = "no_nodes"
	CodeSettingFixed     Code = "setting_fixed"
	CodeSettingGuarded   Code = "setting_guarded"
	CodeUnsupported      Code = "unsupported"
	CodeVersionGone      Code = "version_gone"
	CodeVersionUnknown   Code = "version_unknown"
	CodeChangeGone       Code = "change_gone"
	CodeChangeUnknown    Code = "change_unknown"
	CodeConflict         Code = "conflict"
	CodePlanStale        Code = "plan_stale"
	CodeKeyReused        Code = "idempotency_key_reused"
	CodeMemberNameKnown  Code = "member_name_known"
	CodeNotAMember       Code = "not_a_member"
	CodeSnapshotDamaged  Code = "snapshot_damaged"
	CodeMemberUnknown    Code = "member_unknown"
	CodeMemberAlive      Code = "member_alive"
	CodeMemberBusy       Code = "member_busy"
	CodeMembersFull      Code = "members_full"
	CodeLastMember       Code = "last_member"
	CodeQuorumAtRisk     Code = "quorum_at_risk"
	CodeKeyExists        Code = "key_exists"
	CodeOtherLife        Code = "other_life"
	CodeJobUnknown       Code = "job_unknown"
	CodeJobStatus        Code = "job_status"
	CodeTooManyJobs      Code = "too_many_jobs"
	CodeWrongCluster     Code = "wrong_cluster"
	CodeNoLeader         Code = "no_leader"
	CodeAmbiguous        Code = "ambiguous"
	CodeOverloaded       Code = "overloaded"
	CodeInternal         Code = "internal"
)

// Codes of proxies and nodes.
const (
	CodeNoKey              Code = "no_key"
	CodeBadKey             Code = "bad_key"
	CodeBadRequest         Code = "bad_request"
	CodeHeaderTooLarge     Code = "header_too_large"
	CodeTooSlow            Code = "too_slow"
	CodeClientGone         Code = "client_gone"
	CodeTooManyConnections Code = "too_many_connections"
	CodeUpgrade            Code = "upgrade_unsupported"
	CodeConnect            Code = "connect_unsupported"
	CodeLoop               Code = "loop_detected"
	CodeWrongHost          Code = "wrong_host"
	CodeNoRing             Code = "no_ring"
	CodeSlotUnassigned     Code = "slot_unassigned"
	CodeSlotMoving         Code = "slot_moving"
	CodeSessionGone        Code = "session_gone"
	CodeSessionUnknown     Code = "session_unknown"
	CodeOwnerDown          Code = "owner_down"
	CodeOwnerFailed        Code = "owner_failed"
	CodeOwnerTimeout       Code = "owner_timeout"
	CodeExpired            Code = "expired"
	CodeNotOwner           Code = "not_owner"
	CodeWrongNode          Code = "wrong_node"
	CodeDraining           Code = "draining"
	CodePrecondition       Code = "precondition_failed"
	CodeValueTooLarge      Code = "value_too_large"
	CodeStorageFailed      Code = "storage_failed"
	CodeServiceUnhealthy   Code = "service_unhealthy"
	CodeOutcomeUnknown     Code = "outcome_unknown"
	CodeTooFewInSync       Code = "too_few_in_sync"
	CodeStorageFull        Code = "storage_full"
	CodeNotConfirmed       Code = "not_confirmed"
	CodeSlotServed         Code = "slot_served"
	CodeNodeRemoved        Code = "node_removed"
	CodeWriteUndone        Code = "write_undone"
	CodeStateUnusable      Code = "state_unusable"
	CodeTooManyAlarms      Code = "too_many_alarms"
	CodeKeySuspended       Code = "key_suspended"
	CodeRateLimited        Code = "rate_limited"
	CodeConcurrencyLimited Code = "concurrency_limited"
	CodeKeyBusy            Code = "key_busy"
	CodeKeyFull            Code = "key_full"
	CodeTooManyLimits      Code = "too_many_limits"
	CodeTooManyHosts       Code = "too_many_hosts"
	CodeHostTaken          Code = "host_taken"
	CodeProxiesBehind      Code = "proxies_behind"
	CodeKeyUnknown         Code = "key_unknown"
)

// CodeNotRestorable says that the archive cannot return a key to a moment.
const CodeNotRestorable Code = "not_restorable"

// Codes of queries, see [KeyQuery].
const (
	CodeQueryFailed   Code = "query_failed"
	CodeQueryTimeout  Code = "query_timeout"
	CodeQueryTooLarge Code = "query_too_large"
)

// CodeInfo describes a [Code].
type CodeInfo struct {
	Status  int    // HTTP status
	Retry   bool   // it is safe to send the same request again, after the time in Retry-After
	Meaning string // in one sentence, without a capital letter and a full stop
}

// Codes describes every [Code]. docs/reference/errors.md is generated from it.
var Codes = map[Code]CodeInfo{
	CodeInvalid:          {400, false, "the request is malformed; detail names the field"},
	CodeTooLarge:         {413, false, "the body is larger than this endpoint takes"},
	CodeUnauthenticated:  {401, false, "the request has no valid certificate or token, and one is needed"},
	CodeForbidden:        {403, false, "the caller's role does not allow this, or not for another process; detail names the role needed"},
	CodeNotFound:         {404, false, "there is no such path, or the thing that the request names does not exist"},
	CodeMethodNotAllowed: {405, false, "the path exists, but not for this method; Allow lists the methods"},
	CodeNotAcceptable:    {406, false, "none of the media types in Accept is available here"},
	CodeNodeUnknown:      {404, false, "no node with that id is registered"},
	CodeNodeIDInUse:      {409, false, "the id belongs to a node with another store or address"},
	CodeNodeRemoved:      {409, false, "the node was removed with this store; register with replace to bring it back"},
	CodeNodeAlive:        {409, true, "the node with this id has sent a beat a moment ago; register again when it has stopped"},
	CodeExistingData:     {409, false, "the node cannot join, because the cluster would then hide data that a service had before Stead"},
	CodeProxyIDInUse:     {409, true, "another proxy sends heartbeats under that id, from another address"},
	CodeAddressInUse:     {409, false, "another node is registered at that address"},
	CodeAddressRefused:   {400, false, "the address is not host:port, or the cluster does not allow it"},
	CodeStaleBoot:        {409, false, "a later start of the same node has registered already"},
	CodeUnknownSession:   {409, false, "the session has been superseded; register again"},
	CodeServiceMismatch:  {409, false, "the cluster is for another service, another kind of service, or another kind of state"},
	CodeServiceUnknown:   {404, false, "the cluster has no service with that name"},
	CodeNoRoute:          {404, false, "no service has a route for the request's host and path"},
	CodeAmbiguousPath:    {400, false, "servers read the path in several ways, as with .. or %2F, and those lead to different services"},
	CodeRingGeometry:     {409, false, "slot_bits or hash differ from the cluster's"},
	CodeLastCopy:         {409, false, "the node holds the last copy of some state; force=lossy gives it up"},
	CodeSlotServed:       {409, false, "the slot's primary is up; only a slot that no node serves can be forced"},
	CodeLastNode:         {409, false, "it is the only node left that can hold slots"},
	CodeNoNodes:          {409, false, "no node can take slots"},
	CodeSettingFixed:     {409, false, "the setting was fixed when the cluster was founded"},
	CodeSettingGuarded:   {409, false, "the setting would change where keys live; while nodes hold slots it needs force"},
	CodeUnsupported:      {501, false, "this is not supported by this version, or at the cluster's level"},
	CodeVersionGone:      {410, false, "the version is no longer in the history, and oldest names the first one that is; or it is from another cluster"},
	CodeVersionUnknown:   {404, false, "there is no such version yet"},
	CodeChangeGone:       {410, false, "the change is no longer in the history; oldest names the first one that is"},
	CodeChangeUnknown:    {404, false, "there is no such change yet"},
	CodeConflict:         {409, true, "the state changed while the request was processed; read it again"},
	CodePlanStale:        {412, false, "the plan would now have another result; nothing was applied, detail has the new digest"},
	CodeKeyReused:        {422, false, "the Idempotency-Key was used for another request before; nothing was applied"},
	CodeMemberNameKnown:  {409, false, "a member with that name exists, with another data directory"},
	CodeNotAMember:       {409, false, "the cluster already exists and does not list this member"},
	CodeSnapshotDamaged:  {400, false, "the control plane's snapshot is truncated, altered, or not a snapshot; nothing was restored"},
	CodeMemberUnknown:    {404, false, "the control plane has no member with that name or id"},
	CodeMemberAlive:      {409, false, "the member is running: its name cannot be given to another data directory"},
	CodeMemberBusy:       {409, false, "another change of the same member is in progress"},
	CodeMembersFull:      {409, false, "the control plane has the maximum number of members"},
	CodeLastMember:       {409, false, "it is the only member with a vote"},
	CodeQuorumAtRisk:     {409, false, "the members that are up would not be a majority of those that remain"},
	CodeJobUnknown:       {404, false, "there is no such job, or the cluster has forgotten it"},
	CodeJobStatus:        {409, false, "the job's status does not allow this"},
	CodeTooManyJobs:      {409, false, "as many jobs as possible have not ended"},
	CodeWrongCluster:     {409, false, "the request names another cluster"},
	CodeNoLeader:         {503, true, "this member knows no leader"},
	CodeAmbiguous:        {503, false, "the leader was lost while it processed the request, which may or may not have been applied"},
	CodeOverloaded:       {503, true, "too many requests are waiting"},
	CodeInternal:         {500, false, "an internal error; the log has the cause"},

	CodeOutcomeUnknown: {503, false, "the slot moved, or lost a replica that it needs, while the write was in progress; it may or may not have been applied"},
	CodeTooFewInSync:   {503, true, "fewer replicas of the slot are in sync than the cluster requires for writes"},
	CodeStorageFull:    {507, true, "a disk that holds the slot is nearly full, so the write is refused or undone"},
	CodeNotConfirmed:   {503, true, "the slot's replicas could not confirm that the response would be current; nothing was applied"},
	CodeWriteUndone:    {503, true, "what the service has written could not be replicated and was undone"},
	CodeStateUnusable:  {500, false, "the service keeps its state in a way that cannot be replicated; detail says what to change"},

	CodeRateLimited:        {429, true, "the key has had as many requests as its rate allows; the request was not sent"},
	CodeConcurrencyLimited: {429, true, "the key has as many requests in progress as it may have; the request was not sent"},
	CodeKeyBusy:            {429, true, "the service is saturated, and the request has waited too long behind others of its key; it was not sent"},
	CodeKeyFull:            {507, true, "the key's state is as large as it may be, so the write is refused or undone"},
	CodeTooManyHosts:       {409, false, "the table of hosts is full"},
	CodeKeyExists:          {409, false, "the name is taken: a key has it, or hosts, limits or a suspension are set for it; nothing was created"},
	CodeOtherLife:          {409, false, "another key has the name than the one for which the request is meant; that key was not changed"},
	CodeHostTaken:          {409, false, "the host belongs to another key"},
	CodeProxiesBehind:      {503, true, "not all proxies have confirmed the change of a host, or none is up"},
	CodeTooManyLimits:      {409, false, "as many keys as possible are suspended or have limits of their own"},

	CodeTooManyAlarms: {409, false, "the key has as many alarms as it can have"},
	CodeKeySuspended:  {503, true, "the key is suspended by an operator, or because the service failed during a request for it, or its own program failed; the request was not sent"},
	CodeKeyUnknown:    {404, false, "the key has no state, or was not created"},
	CodeNotRestorable: {409, false, "the archive cannot return the key to that moment; nothing was applied"},

	CodeQueryFailed:   {422, false, "the statement has failed on the key's database, or it is not known which database is meant"},
	CodeQueryTimeout:  {422, false, "the statement has exceeded its time limit"},
	CodeQueryTooLarge: {422, false, "the statement needs too much memory, or its result is too large"},

	CodeNoKey:              {400, false, "the request has no sharding key"},
	CodeBadKey:             {400, false, "the sharding key is repeated, malformed, or not 1 to 1024 bytes long"},
	CodeBadRequest:         {400, false, "the request is not well-formed HTTP; the connection is closed"},
	CodeHeaderTooLarge:     {431, false, "request line and headers are too long"},
	CodeTooSlow:            {408, false, "the client took too long to send the request; the connection is closed"},
	CodeClientGone:         {400, false, "the client closed its side of the connection before it had its response; the request may have been applied"},
	CodeTooManyConnections: {503, true, "the client, or its address, has as many connections as allowed"},
	CodeUpgrade:            {501, false, "upgrade requests with a body are not forwarded"},
	CodeConnect:            {501, false, "CONNECT is not supported"},
	CodeLoop:               {508, false, "the request has returned to a proxy that forwarded it before: an address in the ring leads there"},
	CodeWrongHost:          {421, false, "the TLS connection is for another host"},
	CodeNoRing:             {503, true, "the proxy or node has not received a ring yet"},
	CodeSlotUnassigned:     {503, true, "no node holds the slot of this key yet"},
	CodeSlotMoving:         {503, true, "the slot is moving to another node; nothing of the request was applied"},
	CodeSessionGone:        {404, false, "the node of this session is gone; begin a new session"},
	CodeSessionUnknown:     {503, true, "the proxy does not know the node of this session, and its ring may be out of date; the request was not sent"},
	CodeOwnerDown:          {503, true, "the node that has the key's state is down; the request was not sent"},
	CodeOwnerFailed:        {502, false, "the node's response was incomplete, invalid or missing; the request may have been applied"},
	CodeExpired:            {421, true, "the request reached the node after its deadline; it had no effect"},
	CodeOwnerTimeout:       {504, false, "the node did not respond in time; the request may have been applied"},
	CodeNotOwner:           {421, true, "this node does not hold the slot; nothing of the request was applied"},
	CodeWrongNode:          {421, true, "the request is for another node, which had this address before; it had no effect"},
	CodeDraining:           {503, true, "the process is starting or shutting down"},
	CodePrecondition:       {412, false, "If-Match or If-None-Match did not match, or the key exists; nothing was applied"},
	CodeValueTooLarge:      {413, false, "the value exceeds 16 MiB"},
	CodeStorageFailed:      {500, false, "the store could not be read or written; the log has the cause"},
	CodeServiceUnhealthy:   {503, true, "the service behind the sidecar fails its health check"},
}

// Problem is the body of an error response (RFC 9457), and a Go error: servers create it, and package client returns it.
type Problem struct {
	Type       string        `json:"type"`              // "urn:stead:problem:" and the code
	Title      string        `json:"title"`             // the meaning of the code
	Status     int           `json:"status"`            // HTTP status
	Code       Code          `json:"code"`              // what went wrong, for programs
	Detail     string        `json:"detail,omitempty"`  // what went wrong, for people
	Field      string        `json:"field,omitempty"`   // the field of the request that is invalid
	Oldest     string        `json:"oldest,omitempty"`  // with CodeVersionGone and CodeChangeGone: the oldest one that is available
	Boot       uint64        `json:"boot,omitempty"`    // with CodeStaleBoot, if the cluster accepts older disks: the start that has registered
	Next       string        `json:"next,omitempty"`    // what to do about it, usually a command
	RetryAfter time.Duration `json:"-"`                 // from the header Retry-After
	Message    string        `json:"message,omitempty"` // with CodeKeySuspended: an operator's text for visitors
	IsLasting  bool          `json:"-"`                 // only an operator ends it
}

// NewProblem returns a problem with the detail that the format and its arguments give.
func NewProblem(code Code, format string, args ...any) *Problem {
	info, known := Codes[code]
	if !known {
		info = Codes[CodeInternal]
	}
	problem := &Problem{
		Type:   "urn:stead:problem:" + string(code),
		Title:  info.Meaning,
		Status: info.Status,
		Code:   code,
		Detail: fmt.Sprintf(format, args...),
	}
	if info.Retry {
		problem.RetryAfter = time.Second
	}
	return problem
}

// InField sets Field and returns p.
func (p *Problem) InField(name string) *Problem { p.Field = name; return p }

// WithNext sets Next and returns p.
func (p *Problem) WithNext(format string, args ...any) *Problem {
	p.Next = fmt.Sprintf(format, args...)
	return p
}

// Error returns the field, the detail and the code.
func (p *Problem) Error() string {
	text := p.Detail
	if text == "" {
		text = p.Title
	}
	if p.Field != "" {
		text = p.Field + ": " + text
	}
	return fmt.Sprintf("%s (%s)", text, p.Code)
}

// Retryable reports whether it is safe to send the same request again.
func (p *Problem) Retryable() bool { return Codes[p.Code].Retry }

// WriteTo writes the problem as the response to a request.
func (p *Problem) WriteTo(w http.ResponseWriter) {
	body, err := json.Marshal(p)
	if err != nil {
		body = []byte(`{"status":500,"code":"internal"}`)
	}
	w.Header().Set("Content-Type", ProblemType)
	if p.RetryAfter > 0 {
		w.Header().Set("Retry-After", RetryAfterSeconds(p.RetryAfter))
	}
	switch p.Code {
	case CodeKeySuspended, CodeRateLimited, CodeConcurrencyLimited, CodeKeyBusy, CodeKeyFull:
		w.Header().Set(HeaderSuspended, "yes")
	}
	w.WriteHeader(p.Status)
	_, _ = w.Write(append(body, '\n'))
}

// RetryAfterSeconds returns a duration as a value for the header Retry-After: whole seconds, rounded up, at least 1.
func RetryAfterSeconds(after time.Duration) string {
	return fmt.Sprint(max(1, int((after+time.Second-1)/time.Second)))
}

// CodeOf returns the code of the [Problem] that an error wraps, or "" if there is none.
func CodeOf(err error) Code {
	if problem, ok := errors.AsType[*Problem](err); ok {
		return problem.Code
	}
	return ""
}
