package api

// ExplainRequest is the body of POST /v1/ring/explain: a request of a client, of which a proxy would get this.
type ExplainRequest struct {
	Method  string   `json:"method,omitempty"` // GET by default
	Target  string   `json:"target"`           // such as /users/7?x=1, or a whole URL
	Headers []string `json:"headers,omitempty"`
	Body    string   `json:"body,omitempty"`
	// StickyCookie is the cookie in which the proxies store the keys of clients without one; KeyCookie by default.
	StickyCookie string `json:"sticky_cookie,omitempty"`
}

// Explanation says to which node a request would go, and why.
type Explanation struct {
	// Service gets the request, because of Route. Both are left out if the cluster has one service, and Route if no route has chosen it.
	Service string `json:"service,omitempty"`
	Route   string `json:"route,omitempty"`

	Rule string `json:"rule"` // the rule that found the key; empty if there is no key and the cluster accepts such requests
	Location
	// Session is set in place of the key if the request has the tag of a session.
	Session *ExplainedSession `json:"session,omitempty"`
	Why     string            `json:"why"`
}

// ExplainedSession is the session of a request.
type ExplainedSession struct {
	Tag  string        `json:"tag"`
	ID   string        `json:"id,omitempty"`   // as the server gets it; missing for a cookie
	Node *LocationNode `json:"node,omitempty"` // missing if no node of the ring has the tag
}
