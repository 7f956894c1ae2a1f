package api

import (
	"net/url"
	"time"
)

// Refusal is what a visitor may learn of a [Problem]. A node sends it in [HeaderRefusal].
type Refusal struct {
	Code       Code
	Message    string        // see Problem.Message
	IsLasting  bool          // see Problem.IsLasting
	RetryAfter time.Duration // 0: the response has no Retry-After
}

// Refusal returns the part of the problem that is for visitors.
func (p *Problem) Refusal() Refusal {
	return Refusal{Code: p.Code, Message: p.Message, IsLasting: p.IsLasting, RetryAfter: p.RetryAfter}
}

// Encode returns the value of [HeaderRefusal], which has the form of a URL's query.
func (r Refusal) Encode() string {
	text := "code=" + url.QueryEscape(string(r.Code))
	if r.IsLasting {
		text += "&lasting"
	}
	if r.Message != "" {
		text += "&message=" + url.QueryEscape(r.Message)
	}
	return text
}

// ParseRefusal reads the headers [HeaderRefusal] and Retry-After. It leaves out what it cannot read.
func ParseRefusal(text, retryAfter string) Refusal {
	values, _ := url.ParseQuery(text)
	after, _ := time.ParseDuration(retryAfter + "s")
	return Refusal{Code: Code(values.Get("code")), Message: values.Get("message"), IsLasting: values.Has("lasting"), RetryAfter: after}
}
