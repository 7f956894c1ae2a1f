package accesslog

import (
	"bytes"
	"net/netip"
	"strconv"
	"time"
)

// Entry describes a request, or a TCP connection. Unknown fields are empty.
//
// A line of JSON has these members:
//
//	time              when the request's head had arrived, in UTC
//	duration_seconds  from then until the end of the response
//	client            the client's address, as --trusted-proxies decides
//	request_id        X-Request-Id
//	method, target    as the proxy received them
//	protocol          absent for HTTP/1
//	status            of the response
//	problem           the error code, if the proxy generated the response
//	cut               true if the response was cut short
//	fault             what was wrong with the node's response
//	octets_in         the bytes of the request, with its head and framing as in HTTP/1.1
//	octets_out        the same of the response
//	service           the service that got the request, if the cluster has several
//	slot, node        the key's slot, and the last node that the proxy chose
//	retries           how often the proxy sent the request again
//	moved             how many nodes responded with 421
//	ended             why the proxy refused or ended a TCP connection
//
// The line of a TCP connection has the method CONNECT, the protocol TCP, and the status 200 if it reached a node. With --access-log-keys,
// its target is the server name.
type Entry struct {
	Time     time.Time // when its head was received
	Duration time.Duration
	Client   netip.Addr
	Method   []byte // nil: the client sent no valid request
	Target   []byte
	Minor    int // version HTTP/1.Minor
	HTTP2    bool
	TCP      bool
	Status   int // 0: there was no response
	Problem  string
	Cut      bool   // the response was cut short
	Fault    string // why the node's response was refused or cut short
	Ended    string // why the proxy ended a TCP connection

	// In and Out are the bytes received and sent, including heads. BodyOut is the bytes sent after the head of the
	// response.
	In, Out, BodyOut int64

	Service   string
	Node      string
	HasKey    bool // and therefore a slot
	Slot      uint16
	RequestID []byte
	// Retries counts how often the request was sent again, and Misdirected how many of these retries followed a 421.
	Retries, Misdirected int

	Referer, UserAgent []byte
}

// protocol returns the protocol as other servers' logs write it, or "" for HTTP/1.
func (e *Entry) protocol() string {
	switch {
	case e.HTTP2:
		return "HTTP/2.0"
	case e.TCP:
		return "TCP"
	default:
		return ""
	}
}

// Formats of times.
const (
	timeJSON     = "2006-01-02T15:04:05.000Z"
	timeCombined = "02/Jan/2006:15:04:05 -0700"
)

func (e *Entry) appendJSON(dst []byte) []byte {
	dst = append(dst, `{"time":"`...)
	dst = e.Time.UTC().AppendFormat(dst, timeJSON)
	dst = append(dst, `","client":"`...)
	if e.Client.IsValid() {
		dst = e.Client.AppendTo(dst)
	}
	dst = append(dst, '"')
	dst = appendText(dst, "method", e.Method)
	dst = appendText(dst, "target", e.Target)
	dst = appendText(dst, "protocol", e.protocol())
	dst = appendNumber(dst, "status", int64(e.Status))
	dst = appendText(dst, "problem", e.Problem)
	dst = appendNumber(dst, "octets_in", e.In)
	dst = appendNumber(dst, "octets_out", e.Out)
	dst = append(dst, `,"duration_seconds":`...)
	dst = strconv.AppendFloat(dst, e.Duration.Seconds(), 'f', 6, 64)
	dst = appendText(dst, "service", e.Service)
	if e.HasKey {
		dst = appendNumber(dst, "slot", int64(e.Slot))
	}
	dst = appendText(dst, "node", e.Node)
	dst = appendText(dst, "request_id", e.RequestID)
	dst = appendNumber(dst, "retries", int64(e.Retries))
	dst = appendNumber(dst, "moved", int64(e.Misdirected))
	if e.Cut {
		dst = append(dst, `,"cut":true`...)
	}
	dst = appendText(dst, "fault", e.Fault)
	dst = appendText(dst, "ended", e.Ended)
	return append(dst, "}\n"...)
}

func appendNumber(dst []byte, name string, value int64) []byte {
	dst = append(append(append(dst, `,"`...), name...), `":`...)
	return strconv.AppendInt(dst, value, 10)
}

// appendText appends a JSON member unless its value is empty. Bytes outside ASCII become the code points U+0080 to U+00FF,
// because their encoding is unknown.
func appendText[T string | []byte](dst []byte, name string, value T) []byte {
	if len(value) == 0 {
		return dst
	}
	dst = append(append(append(dst, `,"`...), name...), `":"`...)
	return append(appendEscaped(dst, value, `\u00`), '"')
}

// appendCombined appends a line in the format that Apache and nginx call combined. The name of a service is one more field at its end.
func (e *Entry) appendCombined(dst []byte, keys bool) []byte {
	if e.Client.IsValid() {
		dst = e.Client.AppendTo(dst)
	} else {
		dst = append(dst, '-')
	}
	dst = append(dst, " - - ["...)
	dst = e.Time.UTC().AppendFormat(dst, timeCombined)
	dst = append(dst, `] "`...)
	if e.Method == nil {
		dst = append(dst, '-')
	} else {
		dst = append(appendEscaped(dst, e.Method, `\x`), ' ')
		dst = append(appendEscaped(dst, e.Target, `\x`), ' ')
		if protocol := e.protocol(); protocol != "" {
			dst = append(dst, protocol...)
		} else {
			dst = strconv.AppendInt(append(dst, "HTTP/1."...), int64(e.Minor), 10)
		}
	}
	dst = strconv.AppendInt(append(dst, `" `...), int64(e.Status), 10)
	dst = strconv.AppendInt(append(dst, ' '), e.BodyOut, 10)
	referer := e.Referer
	if !keys {
		referer = origin(referer)
	}
	dst = appendQuoted(dst, referer)
	dst = appendQuoted(dst, e.UserAgent)
	if e.Service != "" {
		dst = append(append(append(dst, ` "`...), e.Service...), '"')
	}
	return append(dst, '\n')
}

func appendQuoted(dst, value []byte) []byte {
	dst = append(dst, ` "`...)
	if len(value) == 0 {
		dst = append(dst, '-')
	}
	return append(appendEscaped(dst, value, `\x`), '"')
}

// origin returns scheme and host of a URL: the path may have a key. It returns nil for anything else than a URL with a
// host.
func origin(url []byte) []byte {
	scheme, rest, found := bytes.Cut(url, []byte("://"))
	if !found || bytes.ContainsAny(scheme, "/?#@") {
		return nil
	}
	if end := bytes.IndexAny(rest, "/?#"); end >= 0 {
		rest = rest[:end]
	}
	if at := bytes.IndexByte(rest, '@'); at >= 0 {
		return nil // user name and password
	}
	return url[:len(scheme)+len("://")+len(rest)]
}

const hex = "0123456789abcdef"

// appendEscaped appends text that goes between quotes. It escapes everything but printable ASCII as two hexadecimal digits
// after the escape prefix.
func appendEscaped[T string | []byte](dst []byte, text T, escape string) []byte {
	for i := range len(text) {
		switch c := text[i]; {
		case c == '"' || c == '\\':
			dst = append(dst, '\\', c)
		case c < ' ' || c >= 0x7F:
			dst = append(append(dst, escape...), hex[c>>4], hex[c&0xF])
		default:
			dst = append(dst, c)
		}
	}
	return dst
}
