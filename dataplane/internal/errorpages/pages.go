// Package errorpages makes the pages that visitors get when Stead refuses their request: built-in ones, or an operator's files. Which
// responses are refusals is up to package dataplane.
//
// A page is made of an api.Refusal, which has no text for operators. So no page names a node, a slot or a command.
package errorpages

import (
	_ "embed"
	"html"
	"html/template"
	"net/http"
	"regexp"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
)

// reloadMin keeps the open pages of many visitors from loading a cluster that is in trouble.
const reloadMin = 5 * time.Second

//go:embed page.html
var builtinText string

var (
	builtin     = template.Must(template.New("page").Parse(builtinText))
	placeholder = regexp.MustCompile(`\{\{ *(message|request_id) *\}\}`)
)

// Pages has an operator's pages, by status. It never changes.
type Pages struct{ own map[int]string }

// Visit is a request that was refused.
type Visit struct {
	api.Refusal
	Status    int
	RequestID string // empty: it has none
	IsGet     bool
}

// Reload returns after how long the browser should repeat the request, or 0 for never. A browser repeats every request as a GET, and
// a request that has run may itself have caused the fault.
func (v Visit) Reload() time.Duration {
	if !v.IsGet || !v.isPassing() || v.Code == api.CodeWriteUndone {
		return 0
	}
	return max(v.RetryAfter, reloadMin)
}

func (v Visit) isPassing() bool {
	return api.Codes[v.Code].Retry && !v.IsLasting && v.Status != http.StatusInsufficientStorage
}

// Render returns the page for a visit, in UTF-8.
func (p *Pages) Render(v Visit) string {
	if own, found := p.own[v.Status]; found {
		return placeholder.ReplaceAllStringFunc(own, func(name string) string {
			if strings.Contains(name, "message") {
				return html.EscapeString(v.Message)
			}
			return html.EscapeString(v.RequestID)
		})
	}
	var page strings.Builder
	title, advice := v.words()
	_ = builtin.Execute(&page, struct { // a strings.Builder returns no errors
		Visit
		Title, Advice string
	}{v, title, advice})
	return page.String()
}

// words returns the text of a built-in page.
func (v Visit) words() (title, advice string) {
	switch {
	case v.Status == http.StatusNotFound, v.Code == api.CodeNoKey, v.Code == api.CodeBadKey:
		return "There is nothing here", "Please check the address."
	case v.IsLasting:
		return "This site is paused", "Please come back later."
	case v.Status == http.StatusInsufficientStorage:
		return "This site is out of space", "Your change was not saved."
	case v.Status == http.StatusTooManyRequests:
		return "This site is busy", "It has too many requests right now."
	case v.isPassing():
		return "This site is not available", "That should pass soon."
	case v.Status == http.StatusRequestEntityTooLarge:
		return "That was too large", "Please go back, and send something smaller."
	case v.Status < http.StatusInternalServerError:
		return "This request was refused", "Please check the address, or go back."
	case v.IsGet:
		return "Something went wrong", "Please try again later."
	default:
		return "Something went wrong", "Your change may have been saved. Please check that before you send it again."
	}
}
