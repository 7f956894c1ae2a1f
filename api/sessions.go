package api

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"
)

// Sessions says where a client sends back the tag that names its session's node. It is empty for a service that is routed by keys.
//
//	cookie             a cookie that the proxy sets
//	header:NAME        that header, in which the server has issued the session's id
//	location:/PREFIX/  the segment of the path after the prefix, which the server has issued in Location
//
// The key rules of such a service are its former ones. They apply only to what was issued before the setting.
type Sessions string

// SessionsOff stands for the empty value in a SettingsPatch and in commands.
const SessionsOff Sessions = "off"

// SessionsLevel is the cluster level from which on a service can have Sessions.
const SessionsLevel = 18

// SessionsQuietDefault is how long the sessions of a node must have been quiet for its drain to end.
const SessionsQuietDefault = 10 * time.Minute

// SessionSource is the part of a request that has the tag.
type SessionSource string

// Sources of the tag.
const (
	SessionInCookie   SessionSource = "cookie"
	SessionInHeader   SessionSource = "header"
	SessionInLocation SessionSource = "location"
)

// SessionRule is the parsed form of Sessions.
type SessionRule struct {
	Source SessionSource
	Name   string // of the header; or the prefix of the path, with a slash at both ends
}

// notSessionHeaders mean something else to browsers, servers or the proxy.
var notSessionHeaders = []string{
	"host", "cookie", "set-cookie", "location", "content-location", "content-length", "content-type", "content-encoding", "date", "expect", "via",
	"forwarded", "x-forwarded-for", "x-forwarded-host", "x-forwarded-proto", "x-request-id", "traceparent",
}

// Rule parses a value that is not empty.
func (s Sessions) Rule() (SessionRule, *Problem) {
	source, name, _ := strings.Cut(string(s), ":")
	rule := SessionRule{Source: SessionSource(source), Name: name}
	var err error
	switch {
	case len(s) > KeyRuleLengthMax:
		err = fmt.Errorf("it has more than %d bytes", KeyRuleLengthMax)
	case s == Sessions(SessionInCookie):
	case rule.Source == SessionInHeader && slices.Contains(notSessionHeaders, strings.ToLower(name)):
		err = fmt.Errorf("%s cannot have the id of a session", name)
	case rule.Source == SessionInHeader:
		_, err = parseHeaderRule(name)
	case rule.Source == SessionInLocation:
		err = checkSessionPrefix(name)
	default:
		err = errors.New("write cookie, header:NAME or location:/PREFIX/")
	}
	if err != nil {
		return SessionRule{}, NewProblem(CodeInvalid, "%q: %v", Truncate(string(s)), err).InField("sessions")
	}
	return rule, nil
}

func checkSessionPrefix(prefix string) error {
	isClean := strings.HasPrefix(prefix, "/") && prefix != "//" && path.Clean(prefix)+"/" == prefix
	if !isClean || strings.ContainsAny(prefix, `?#{}\ `) || !isPrintable(prefix) {
		return errors.New("the prefix is not a path between two slashes, such as /files/")
	}
	if IsReservedPath(prefix) {
		return fmt.Errorf("paths below %s belong to Stead", ReservedPrefix)
	}
	return nil
}

// OrOff returns the value as commands show it.
func (s Sessions) OrOff() Sessions {
	if s == "" {
		return SessionsOff
	}
	return s
}

// Stored returns the value as Settings have it.
func (s Sessions) Stored() Sessions {
	if s == SessionsOff {
		return ""
	}
	return s
}

// HasSessions reports whether requests are routed by their sessions, and not by keys.
func (s Settings) HasSessions() bool { return s.Sessions != "" }

func (s Settings) validateSessions() *Problem {
	switch {
	case !s.HasSessions():
		return nil
	case s.State != StateNone:
		return NewProblem(CodeInvalid, "a service with sessions has mode none, not %s", s.State).InField("sessions").
			WithNext("for sessions that move with their state, use no-key=sticky or no-key=new")
	case s.Cache:
		return NewProblem(CodeInvalid, "among caches and in a stateless service, any node can serve any request, so there are no sessions").InField("sessions")
	}
	_, problem := s.Sessions.Rule()
	return problem
}

// StraySessions counts what became of ids that a service without Sessions has issued in the header of a key rule. It counts the first
// request for each id, if the key has led it to another node than the one that issued the id.
type StraySessions struct {
	Header   string `json:"header"`
	Requests int    `json:"requests"` // of the last minutes
	Refused  int    `json:"refused"`  // to so many of them, the server has responded with 400 or 404
}
