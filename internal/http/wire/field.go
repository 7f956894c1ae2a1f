package wire

import "bytes"

// FieldKind classifies header fields by what a proxy must do with them.
type FieldKind uint8

const (
	// Other fields are end-to-end and forwarded unchanged.
	Other FieldKind = iota
	// Hop fields apply to one connection (RFC 9110, section 7.6.1) and are never forwarded.
	Hop
	// Connection lists further fields that apply to one connection.
	Connection
	// ContentLength and TransferEncoding frame the body. The proxy writes its own.
	ContentLength
	TransferEncoding
	// Host is the authority that a request is for.
	Host
	// Expect requests an interim response before the body is sent.
	Expect
	// Upgrade requests another protocol on this connection.
	Upgrade
	// TE lists what the sender accepts on this connection, for example trailers.
	TE
	// Trailer lists the fields that follow a chunked body.
	Trailer
	// Stead fields are exchanged only between proxy and nodes.
	Stead

	// The following fields are end-to-end, as Other, but the proxy may replace or remove them.

	// ForwardedFor, ForwardedProto and ForwardedHost are X-Forwarded-For and so on; Forwarded is that of RFC 7239. They
	// describe the original request, and are only as trustworthy as their sender.
	ForwardedFor
	ForwardedProto
	ForwardedHost
	Forwarded
	// ForwardedOther is any other field that begins with X-Forwarded or X-Real-IP.
	ForwardedOther
	// ForwardedAlias is one of the fields above, written with another mark than '-'. Some servers treat it as the same.
	ForwardedAlias
	// RequestID is X-Request-Id, in any spelling.
	RequestID
	// Via lists the proxies that a message has passed.
	Via
	// TraceParent and TraceState identify the trace of a request (W3C Trace Context).
	TraceParent
	TraceState
)

// Kinds is a set of kinds.
type Kinds uint32

// KindsOf returns a set.
func KindsOf(kinds ...FieldKind) (set Kinds) {
	for _, kind := range kinds {
		set |= 1 << kind
	}
	return set
}

// Has reports whether a kind is in the set.
func (s Kinds) Has(kind FieldKind) bool { return s>>kind&1 != 0 }

// Field is one header field of a head.
type Field struct {
	Kind  FieldKind
	Name  []byte
	Value []byte // without surrounding white space
	Line  []byte // the whole line, unchanged, including CRLF, or LF in some responses; see AppendLine
}

// AppendLine appends the line as it was received, but always with CRLF at its end.
func (f *Field) AppendLine(dst []byte) []byte {
	if end := len(f.Line) - 1; f.Line[end-1] != '\r' {
		return append(append(dst, f.Line[:end]...), "\r\n"...)
	}
	return append(dst, f.Line...)
}

// Is reports whether the field has a name, by SameName.
func (f *Field) Is(name string) bool { return SameName(f.Name, name) }

// SyntaxError describes why a message is malformed.
type SyntaxError string

func (e SyntaxError) Error() string { return string(e) }

// Errors in heads of requests and responses.
const (
	errBareLF         = SyntaxError("a line of the head ends in LF without CR")
	errObsFold        = SyntaxError("a header line begins with white space (obs-fold)")
	errNoColon        = SyntaxError("a header line has no colon")
	errFieldName      = SyntaxError("a header name is not a token")
	errFieldValue     = SyntaxError("a header value contains a control byte")
	errEndOfHead      = SyntaxError("the head does not end in an empty line")
	errLengthTwice    = SyntaxError("Content-Length is repeated")
	errTwoLengths     = SyntaxError("there are two different values of Content-Length")
	errLengthValue    = SyntaxError("Content-Length is not one decimal number")
	errLengthAlias    = SyntaxError("a header name could be mistaken for Content-Length or Transfer-Encoding")
	errCodingTwice    = SyntaxError("Transfer-Encoding is repeated")
	errCodingValue    = SyntaxError("Transfer-Encoding is not \"chunked\"")
	errCodingLength   = SyntaxError("Content-Length and Transfer-Encoding are both present")
	errConnectionLong = SyntaxError("Connection has too many elements")
	errCodingOld      = SyntaxError("an HTTP/1.0 message has Transfer-Encoding")
)

// HeadLength returns the length of the head at the beginning of data, including its empty line, or 0 while it is
// incomplete. It also finds heads with bare LFs, which Parse then refuses.
func HeadLength(data []byte) int {
	for at := 0; ; {
		i := bytes.IndexByte(data[at:], '\n')
		if i < 0 {
			return 0
		}
		at += i + 1
		switch {
		case at < len(data) && data[at] == '\n':
			return at + 1
		case at+1 < len(data) && data[at] == '\r' && data[at+1] == '\n':
			return at + 2
		}
	}
}

// cutLine splits off the first line, without its CRLF.
func cutLine(data []byte) (line, rest []byte, err error) {
	i := bytes.IndexByte(data, '\n')
	if i < 0 {
		return nil, nil, errEndOfHead
	}
	if i == 0 || data[i-1] != '\r' {
		return nil, nil, errBareLF
	}
	return data[:i-1], data[i+1:], nil
}

// cutField splits off the first header field. done reports that it found the empty line at the end of the head instead.
func cutField(data []byte) (field Field, rest []byte, done bool, err error) {
	line, rest, err := cutLine(data)
	if err != nil {
		return Field{}, nil, false, err
	}
	if len(line) == 0 {
		if len(rest) > 0 {
			return Field{}, nil, false, errEndOfHead
		}
		return Field{}, nil, true, nil
	}
	field, err = parseField(line)
	field.Line = data[:len(line)+len("\r\n")]
	return field, rest, false, err
}

// parseField parses a line that is not empty, without its end. If the error is errFieldValue, the field is complete.
func parseField(line []byte) (Field, error) {
	if line[0] == ' ' || line[0] == '\t' {
		return Field{}, errObsFold
	}
	name, value, ok := bytes.Cut(line, []byte{':'})
	if !ok {
		return Field{}, errNoColon
	}
	field := Field{Name: name, Value: TrimSpace(value)}
	if !isToken(field.Name) {
		return Field{}, errFieldName
	}
	field.Kind = kindOf(field.Name)
	if !isFieldValue(field.Value) {
		return field, errFieldValue
	}
	return field, nil
}

// known lists the fields that are not Other, by the length of their names: so most names need no comparison.
var known = [...][]struct {
	name string
	kind FieldKind
}{
	2:  {{"te", TE}},
	3:  {{"via", Via}},
	4:  {{"host", Host}},
	6:  {{"expect", Expect}},
	7:  {{"trailer", Trailer}, {"upgrade", Upgrade}},
	9:  {{"forwarded", Forwarded}},
	10: {{"connection", Connection}, {"keep-alive", Hop}, {"tracestate", TraceState}},
	11: {{"traceparent", TraceParent}},
	12: {{"x-request-id", RequestID}},
	14: {{"content-length", ContentLength}},
	15: {{"x-forwarded-for", ForwardedFor}},
	16: {{"proxy-connection", Hop}, {"x-forwarded-host", ForwardedHost}},
	17: {{"transfer-encoding", TransferEncoding}, {"x-forwarded-proto", ForwardedProto}},
	18: {{"proxy-authenticate", Hop}},
	19: {{"proxy-authorization", Hop}},
}

// Prefixes of names of one kind.
const (
	steadPrefix     = "stead-"
	forwardedPrefix = "x-forwarded"
	realIPPrefix    = "x-real-ip"
)

// KindOf returns the kind of the field with a name, in any spelling: see SameName.
func KindOf(name string) FieldKind { return kindOf([]byte(name)) }

// IsEndToEnd reports whether a proxy may forward a field of this kind as it is. Other fields belong to one connection, frame the message, or
// are Stead's own.
func (k FieldKind) IsEndToEnd() bool { return k == Other || k >= ForwardedFor }

// DescribesClient reports whether fields of this kind say who has sent a request. A proxy accepts them only from proxies that it trusts.
func (k FieldKind) DescribesClient() bool { return ForwardedFor <= k && k <= RequestID }

func kindOf(name []byte) FieldKind {
	kind := Other
	if len(name) < len(known) {
		for _, candidate := range known[len(name)] {
			if SameName(name, candidate.name) {
				kind = candidate.kind
			}
		}
	}
	switch {
	case kind == Other && hasPrefixFold(name, steadPrefix):
		return Stead
	case kind == Other && (hasPrefixFold(name, forwardedPrefix) || hasPrefixFold(name, realIPPrefix)):
		kind = ForwardedOther
	}
	if ForwardedFor <= kind && kind <= ForwardedOther && isAlias(name) {
		return ForwardedAlias
	}
	return kind
}

func hasPrefixFold(name []byte, prefix string) bool {
	return len(name) >= len(prefix) && SameName(name[:len(prefix)], prefix)
}
