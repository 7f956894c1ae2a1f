package linktoken

import (
	"bytes"
	"strings"
)

// IsFor reports whether a token is for a method, path and query. Clients and balancers may write these in another form that means the
// same.
func (r Request) IsFor(method, target string) bool {
	return r.Method == method && bytes.Equal(normalize(r.Target), normalize(target))
}

// normalize returns a target in one of the forms that mean the same (RFC 3986, section 6.2.2): letters, digits and -._~ are not
// encoded, what URLs may contain otherwise stays as it is, and all else is encoded.
func normalize(target string) []byte {
	const hexDigits = "0123456789ABCDEF"
	normal := make([]byte, 0, len(target))
	for i := 0; i < len(target); i++ {
		c, encoded := target[i], false
		if c == '%' && i+2 < len(target) && isHex(target[i+1]) && isHex(target[i+2]) {
			c, encoded = fromHex(target[i+1])<<4|fromHex(target[i+2]), true
			i += 2
		}
		if isUnreserved(c) || !encoded && strings.IndexByte("/?&=+:@!$()*,;", c) >= 0 {
			normal = append(normal, c)
		} else {
			normal = append(normal, '%', hexDigits[c>>4], hexDigits[c&15])
		}
	}
	return bytes.TrimRight(normal, "?&")
}

func isUnreserved(c byte) bool {
	return '0' <= c && c <= '9' || 'a' <= c|0x20 && c|0x20 <= 'z' || strings.IndexByte("-._~", c) >= 0
}

func isHex(c byte) bool { return '0' <= c && c <= '9' || 'a' <= c|0x20 && c|0x20 <= 'f' }

func fromHex(c byte) byte {
	if c <= '9' {
		return c - '0'
	}
	return c | 0x20 - 'a' + 10
}
