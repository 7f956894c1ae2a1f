package forward

import (
	"bytes"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/stead-io/stead/internal/http/forwarded"
	"github.com/stead-io/stead/internal/http/wire"
	"github.com/stead-io/stead/internal/linktoken"
)

// returnedRequest is the request of a page that a node has sent back to the proxy after a direct transfer. The service gets it as one from
// the page's own origin, and the page may read the response.
type returnedRequest struct {
	token       linktoken.Request
	hashKey     string
	isPreflight bool // the browser asks whether it may send the request
}

// recognizeReturn removes a return token from the request. If the token is for this request, it restores what the browser has left out.
// It then returns the header lines that the response needs.
func (c *clientRequest) recognizeReturn() (added string) {
	if !bytes.Contains(c.head.Target, []byte(linktoken.ReturnParameter)) {
		return ""
	}
	ring := c.handler.Routes.Ring()
	if ring == nil || c.to.refusal != nil {
		return ""
	}
	token, target, found := linktoken.CutReturn(ring.View.Settings.HashKey, string(c.head.Target))
	if !found {
		return ""
	}
	head := *c.head // the connection's head stays as it is: Admit and Serve both begin with it
	head.Target, c.head = []byte(target), &head
	method, origin := string(head.Method), fieldValue(&head.Head, "Origin", ",")
	wanted := fieldValue(&head.Head, "Access-Control-Request-Method", ",")
	isPreflight := method == http.MethodOptions && wanted != ""
	if isPreflight {
		method = wanted
	}
	isPage := origin == "null" || strings.EqualFold(origin, token.Base)
	if !isPage || !token.IsFor(method, target) || c.started.UnixMilli() > token.Expires || !c.isClientOf(token) {
		return ""
	}
	c.returned = &returnedRequest{token: token, hashKey: ring.View.Settings.HashKey, isPreflight: isPreflight}
	restorePageHeaders(&head.Head, token.Header)
	return "Access-Control-Allow-Origin: " + origin + "\r\nAccess-Control-Allow-Credentials: true\r\n" +
		"Access-Control-Expose-Headers: Retry-After, X-Request-Id\r\n" +
		"Cache-Control: no-store\r\n" // a cache has not seen the credentials
}

// isClientOf reports whether the request is from the client that has got the token. Any page can send "Origin: null", so a token must be
// useless in the browser of another user.
func (c *clientRequest) isClientOf(token linktoken.Request) bool {
	cookies := fieldValue(&c.head.Head, "Cookie", "; ")
	if cookies != "" && cookies != strings.Join(token.Header["Cookie"], "; ") || !strings.EqualFold(token.Base, string(c.appendBase(nil))) {
		return false
	}
	var first wire.Head
	for _, name := range linktoken.AddressHeaders {
		first.Fields = appendFields(first.Fields, name, token.Header[name])
	}
	policy := &c.handler.forwarding
	address := policy.fields.ClientAddr(&first, forwarded.Peer{Trusted: true}, policy.config.TrustedProxies)
	return !address.IsValid() || address == c.clientAddr()
}

// restorePageHeaders gives a request the fields that the browser has first sent. Credentials that it has already stay: a gateway may have
// set them.
func restorePageHeaders(head *wire.Head, first http.Header) {
	head.Fields = slices.Clone(head.Fields)
	for _, name := range linktoken.PageHeaders {
		if (name == "Authorization" || name == "Cookie") && fieldValue(head, name, ",") != "" {
			continue
		}
		head.Fields = slices.DeleteFunc(head.Fields, func(field wire.Field) bool { return field.Is(name) })
		head.Fields = appendFields(head.Fields, name, first[name])
	}
}

func appendFields(fields []wire.Field, name string, values []string) []wire.Field {
	for _, value := range values {
		if wire.IsFieldValue(value) {
			fields = append(fields, wire.Field{Kind: wire.KindOf(name), Name: []byte(name), Value: []byte(value), Line: []byte(name + ": " + value + "\r\n")})
		}
	}
	return fields
}

// fieldValue returns the values of the fields with a name, as one.
func fieldValue(head *wire.Head, name, separator string) string {
	var values []string
	for i := range head.Fields {
		if field := &head.Fields[i]; field.Is(name) {
			values = append(values, string(field.Value))
		}
	}
	return strings.Join(values, separator)
}

// allowReturn responds to the preflight request of a page that returns.
func (x *exchange) allowReturn() {
	x.response.added += "Access-Control-Allow-Methods: " + x.client.returned.token.Method + "\r\n"
	if names := fieldValue(&x.client.head.Head, "Access-Control-Request-Headers", ","); names != "" {
		x.response.added += "Access-Control-Allow-Headers: " + names + "\r\n"
	}
	x.response.writeOwn(http.StatusOK, "text/plain", 0, nil)
}

// appendForReturn appends the header lines with which a page that has returned can read a node's response, and follow it if it is another
// redirect. It removes the fields that these replace.
func (c *clientRequest) appendForReturn(dst []byte, head *wire.Response) []byte {
	if c.returned == nil {
		return dst
	}
	for i := range head.Fields {
		switch field := &head.Fields[i]; {
		case head.HopByHop(field):
		case hasPrefixFold(string(field.Name), "Access-Control-"):
			field.Kind = wire.Hop
		case field.Is("Location"):
			field.Kind = wire.Hop
			location := linktoken.AddReturn(c.returned.hashKey, c.returned.token, head.Status, string(field.Value), time.Now())
			dst = append(dst, "Location: "+location+"\r\nAccess-Control-Expose-Headers: Location\r\n"...)
		default:
			dst = append(dst, "Access-Control-Expose-Headers: "+string(field.Name)+"\r\n"...)
		}
	}
	return dst
}
