package dataplane

import (
	"net/netip"
	"regexp"
	"strings"
	"testing"

	"github.com/stead-io/stead/dataplane/internal/forward"
	"github.com/stead-io/stead/internal/http/forwarded"
)

// requestIDPattern matches a generated request id.
var requestIDPattern = regexp.MustCompile(`X-Request-Id: [0-9a-f]{32}\r`)

// defaults makes a proxy add the headers that it adds by default.
func defaults(config *Config) { config.Trail = NewConfig().Trail }

// viaPattern matches the element that a proxy adds to Via for nodes.
var viaPattern = regexp.MustCompile(`(Via: 1\.[01] stead)-[0-9a-f]{16}\r`)

// loopback makes a proxy trust the tests' client.
func loopback(config *Config) {
	config.Trail.TrustedProxies = forwarded.Networks{netip.MustParsePrefix("127.0.0.0/8"), netip.MustParsePrefix("10.0.0.0/8")}
}

// forwardedHeaders sends a request with the given fields through a proxy. It returns the header lines that the proxy
// adds for the node and for the client, with generated ids replaced by ID, and the proxy's own by MARK.
func forwardedHeaders(t *testing.T, fields string, edit ...func(*Config)) (node, client string) {
	t.Helper()
	upstream := startNode(t, resp("HTTP/1.1 200 OK\r\nX-Request-Id: the-nodes-own\r\nVia: 1.1 inner\r\nContent-Length: 2\r\n\r\nok"))
	view := ringOf(t, 1, 1, up("n1", upstream.address()))
	proxy, _ := start(t, view, append([]func(*Config){defaults}, edit...)...)
	got, _ := talk(t, proxy, "GET /kv/a HTTP/1.1\r\nHost: h:80\r\nConnection: close\r\n"+fields+"\r\n")
	raw := upstream.next(t).raw
	rest, isGet := strings.CutPrefix(raw, "GET /kv/a HTTP/1.1\r\nHost: h:80\r\n")
	rest, hasRoute := strings.CutSuffix(rest, routeHeaders(view, "a")+"\r\n")
	head, isOK := strings.CutPrefix(got, "HTTP/1.1 200 OK\r\n")
	head, isComplete := strings.CutSuffix(head, "Content-Length: 2\r\nConnection: close\r\n\r\nok")
	if id := requestIDPattern.FindString(raw); id != requestIDPattern.FindString(got) || !isGet || !hasRoute {
		t.Errorf("the node received\n%q", raw)
	}
	if !isOK || !isComplete {
		t.Errorf("the client received\n%q", got)
	}
	return viaPattern.ReplaceAllString(requestIDPattern.ReplaceAllString(rest, "X-Request-Id: ID\r"), "$1-MARK\r"), requestIDPattern.ReplaceAllString(head, "X-Request-Id: ID\r")
}

func TestForwardedHeaders(t *testing.T) {
	const own = "X-Forwarded-For: 127.0.0.1\r\nX-Forwarded-Proto: http\r\nX-Forwarded-Host: h:80\r\n"
	const id, via, viaBack = "X-Request-Id: ID\r\n", "Via: 1.1 stead-MARK\r\n", "Via: 1.1 stead\r\n"
	off := func(c *Config) { c.Trail = forward.ForwardingConfig{TrustedProxies: c.Trail.TrustedProxies} }
	forwarded := func(c *Config) {
		c.Trail = forward.ForwardingConfig{Forwarded: true, TrustedProxies: c.Trail.TrustedProxies}
	}
	f := func(name, fields, want string, edit ...func(*Config)) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			got, back := forwardedHeaders(t, fields, edit...)
			if got != want {
				t.Errorf("the node received\n%q, want\n%q", got, want)
			}
			wantBack := "Via: 1.1 inner\r\n" + viaBack + id
			if strings.Contains(want, "X-Request-Id: a.b/c") {
				wantBack = "Via: 1.1 inner\r\n" + viaBack + "X-Request-Id: a.b/c\r\n"
			}
			if !strings.Contains(want, via) {
				wantBack = "X-Request-Id: the-nodes-own\r\nVia: 1.1 inner\r\n"
			}
			if back != wantBack {
				t.Errorf("the client received\n%q, want\n%q", back, wantBack)
			}
		})
	}
	f("nothing", "", own+via+id)
	// What an untrusted peer says about the client is removed, in any spelling. Its trace is forwarded unchanged.
	const claims = "X-Forwarded-For: 6.6.6.6\r\nx_forwarded_for: 6.6.6.6\r\nX-FORWARDED-PROTO: https\r\nX-Forwarded-Host: evil\r\n" +
		"X-Forwarded-Port: 443\r\nX-Forwarded-Whatever: 1\r\nForwarded: for=6.6.6.6\r\nX-Real-Ip: 6.6.6.6\r\nX_Real-IP: 6.6.6.6\r\n" +
		"X-Forwarded.For: 6.6.6.6\r\nX.Forwarded.For: 6.6.6.6\r\nX-Real-IP+: 6.6.6.6\r\n"
	const trace = "traceparent:00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01\r\nTraceState: a=1, b=2\r\n"
	f("untrusted", claims+"X-Request-Id: a.b/c\r\nx_request_id: 1\r\nVia: 1.0 old\r\n"+trace, "Via: 1.0 old\r\n"+trace+own+via+id)
	f("untrusted, switched off", claims+trace, trace, off)
	f("a request id, switched off", "X-Request-Id: a.b/c\r\n", "X-Request-Id: a.b/c\r\n", off)
	// An invalid trace is removed, with its state.
	const of, state = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-", "tracestate: a=1\r\n"
	for _, good := range []string{of + "00", of + "03", of + "ff", "cc" + of[2:] + "01", "cc" + of[2:] + "01-more"} {
		f("trace "+good, "traceparent: "+good+"\r\n"+state+"tracestate: b=2\r\n", "traceparent: "+good+"\r\n"+state+"tracestate: b=2\r\n", off)
	}
	for _, bad := range []string{"", "00", "ff" + of[2:] + "01", of + "01-more", of + "1", strings.ToUpper(of) + "01", "cc" + of[2:] + "01.more",
		"00-00000000000000000000000000000000-b7ad6b7169203331-01", "00-0af7651916cd43dd8448eb211c80319c-0000000000000000-01"} {
		f("no trace "+bad, "TraceParent: "+bad+"\r\n"+state, own+via+id)
	}
	f("two traces", "traceparent: "+of+"01\r\nTRACEPARENT: "+of+"01\r\n"+state, "", off)
	f("a trace's state alone", state, "", off)
	f("a trace that Connection lists", "Connection: traceparent\r\ntraceparent: "+of+"01\r\n"+state, "", off)
	// The proxy adds to the headers of a trusted peer.
	f("trusted", claims+"X-Request-Id: a.b/c\r\n",
		"X-Forwarded-Port: 443\r\nX-Forwarded-Whatever: 1\r\nForwarded: for=6.6.6.6\r\nX-Real-Ip: 6.6.6.6\r\n"+
			"X-Forwarded-For: 6.6.6.6, 127.0.0.1\r\nX-Forwarded-Proto: https\r\nX-Forwarded-Host: evil\r\n"+via+"X-Request-Id: a.b/c\r\n", loopback)
	f("trusted, without headers", "", own+via+id, loopback)
	f("trusted, switched off", claims, "X-Forwarded-For: 6.6.6.6\r\nX-FORWARDED-PROTO: https\r\nX-Forwarded-Host: evil\r\n"+
		"X-Forwarded-Port: 443\r\nX-Forwarded-Whatever: 1\r\nForwarded: for=6.6.6.6\r\nX-Real-Ip: 6.6.6.6\r\n", loopback, off)
	f("lists", "X-Forwarded-For: 1.1.1.1,\t[2001:db8::1]:80\r\nX-Forwarded-For: unknown , 10.0.0.9:80\r\nX-Forwarded-Proto: https, http\r\n",
		"X-Forwarded-For: 1.1.1.1, [2001:db8::1]:80, unknown, 10.0.0.9:80, 127.0.0.1\r\nX-Forwarded-Proto: https, http\r\nX-Forwarded-Host: h:80\r\n"+via+id, loopback)
	f("invalid values", "X-Forwarded-For: 1.1.1.1, <script>, 2.2.2.2\r\nX-Forwarded-Proto: \"https\"\r\nX-Forwarded-Host: a\r\nX-Forwarded-Host: b\r\nX-Request-Id: two words\r\n",
		"X-Forwarded-For: 2.2.2.2, 127.0.0.1\r\nX-Forwarded-Proto: http\r\nX-Forwarded-Host: h:80\r\n"+via+id, loopback)
	f("two ids", "X-Request-Id: a\r\nX-Request-Id: b\r\n", own+via+id, loopback)
	f("a long id", "X-Request-Id: "+strings.Repeat("a", forward.RequestIDMax+1)+"\r\n", own+via+id, loopback)
	f("listed in Connection", "Connection: x-forwarded-for, x-request-id, via\r\nX-Forwarded-For: 1.1.1.1\r\nX-Request-Id: a\r\nVia: 1.1 x\r\n", own+via+id, loopback)
	// RFC 7239.
	const element = "for=127.0.0.1;host=\"h:80\";proto=http\r\n"
	f("Forwarded", "Forwarded: for=6.6.6.6\r\nX-Forwarded-For: 6.6.6.6\r\n", "Forwarded: "+element, forwarded)
	f("Forwarded, trusted", "Forwarded: for=1.1.1.1;by=_x;proto=https, FOR=\"[2001:db8::1]:80\"\r\nForwarded: for=unknown\r\n",
		"Forwarded: for=1.1.1.1;by=_x;proto=https, FOR=\"[2001:db8::1]:80\", for=unknown, "+element, loopback, forwarded)
	for _, bad := range []string{"for=1.1.1.1;", "for", "for=", ",", "for=1.1.1.1 for=2.2.2.2", `for="1.1.1.1`, `for="\1.1.1.1"`, "for=evil", "for=1.1.1.1;for=2.2.2.2", "a b=c"} {
		f("Forwarded "+bad, "Forwarded: for=3.3.3.3\r\nForwarded: "+bad+"\r\n", "Forwarded: "+element, loopback, forwarded)
	}
}

// TestForwardedHeadersOfRetries checks that a request keeps its id and headers when it is sent again, and that the
// proxy's own responses have an id, too.
func TestForwardedHeadersOfRetries(t *testing.T) {
	t.Parallel()
	second := startNode(t, resp(okResponse))
	first := startNode(t, resp("HTTP/1.1 421 Misdirected Request\r\nStead-Epoch: 9\r\nStead-Owner: n2\r\nContent-Length: 0\r\n\r\n"))
	view := ringOf(t, 1, 5, up("n1", first.address()), up("n2", second.address()))
	proxy, _ := start(t, view, defaults)
	got, _ := talk(t, proxy, "GET /kv/"+keyAt(view, "n1")+" HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n")
	lines := regexp.MustCompile(`(?s)X-Forwarded-For.*X-Request-Id: [0-9a-f]{32}\r\n`)
	firstLines, secondLines := lines.FindString(first.next(t).raw), lines.FindString(second.next(t).raw)
	if firstLines == "" || firstLines != secondLines || !strings.Contains(got, requestIDPattern.FindString(firstLines)) {
		t.Errorf("the nodes received %q and %q, the client %q", firstLines, secondLines, got)
	}
	var ids []string
	for _, refused := range []string{"GET / HTTP/1.1\r\nHost: h\r\n\r\n", "GET / HTTP/1.1\nHost: h\r\n\r\n"} {
		got, _ := talk(t, proxy, refused)
		ids = append(ids, requestIDPattern.FindString(got))
	}
	if ids[0] == "" || ids[1] == "" || ids[0] == ids[1] {
		t.Errorf("two refused requests have the ids %q", ids)
	}
}

func TestViaValidate(t *testing.T) {
	for _, via := range []string{"two words", "a\r\nb", "a,b"} {
		config := NewConfig()
		if config.Trail.Via = via; config.Validate() == nil {
			t.Errorf("%q is valid in Via", via)
		}
	}
}
