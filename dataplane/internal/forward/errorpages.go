package forward

import (
	"fmt"
	"io"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/dataplane/internal/errorpages"
	"github.com/stead-io/stead/internal/http/upstream"
	"github.com/stead-io/stead/internal/http/wire"
)

const pageType = "text/html; charset=utf-8"

// choosePage returns the page for a refusal, or "" if the client gets JSON. It adds the header lines that belong to that choice.
func (w *responseWriter) choosePage(status int, refusal api.Refusal) string {
	pages := w.handler.limits.Load().Pages
	if pages == nil || !w.client.hasHead() {
		return ""
	}
	w.added += "Vary: Accept\r\n"
	var accepted []string
	for i := range w.client.head.Fields {
		if field := &w.client.head.Fields[i]; wire.EqualFold(field.Name, "Accept") {
			accepted = append(accepted, string(field.Value))
		}
	}
	if !errorpages.IsPreferred(strings.Join(accepted, ",")) {
		return ""
	}
	isGet := string(w.client.head.Method) == "GET" || w.client.head.IsHead()
	visit := errorpages.Visit{Refusal: refusal, Status: status, RequestID: string(w.requestID), IsGet: isGet}
	w.added += "Cache-Control: no-store\r\n"
	if after := visit.Reload(); after > 0 {
		w.added += "Refresh: " + api.RetryAfterSeconds(after) + "\r\n"
	}
	return pages.Render(visit)
}

// withPage gives a node's response a page as its body, if the node marks it as a refusal. A program cannot do that: a sidecar drops
// Stead's headers from its responses.
func (w *responseWriter) withPage(response upstream.Response) upstream.Response {
	head := response.Head()
	if head.Status < 400 {
		return response
	}
	refusal := steadField(&head.Head, api.HeaderRefusal)
	if refusal == nil {
		return response
	}
	page := w.choosePage(head.Status, api.ParseRefusal(string(refusal), string(otherField(&head.Head, "Retry-After"))))
	if page == "" {
		return response
	}
	text := fmt.Appendf(nil, "HTTP/1.1 %s\r\nContent-Type: %s\r\nContent-Length: %d\r\n", head.Reason, pageType, len(page))
	for i := range head.Fields {
		field := &head.Fields[i]
		isOfBody := wire.EqualFold(field.Name, "Content-Type") || wire.EqualFold(field.Name, "Content-Encoding")
		if field.Kind == wire.Stead || !head.HopByHop(field) && !isOfBody {
			text = field.AppendLine(text)
		}
	}
	replaced := &pageResponse{Response: response}
	_ = replaced.head.Parse(append(text, "\r\n"...)) // each line has been parsed before
	if !w.client.head.IsHead() {
		replaced.page = []byte(page)
	}
	return replaced
}

// pageResponse is a node's response with another body.
type pageResponse struct {
	upstream.Response
	head wire.Response
	page []byte // nil: it has been read
}

// droppedPiecesMax is enough for the JSON of a problem.
const droppedPiecesMax = 4

// Head implements upstream.Response.
func (r *pageResponse) Head() *wire.Response { return &r.head }

// Ready implements upstream.Response.
func (r *pageResponse) Ready() bool { return true }

// Next returns the page. Then it drops what has arrived of the node's body, so that the connection can be used again.
func (r *pageResponse) Next() (page []byte, err error) {
	if page, r.page = r.page, nil; page != nil {
		return page, nil
	}
	for i := 0; i < droppedPiecesMax && err == nil && r.Response.Ready(); i++ {
		_, err = r.Response.Next()
	}
	return nil, io.EOF
}
