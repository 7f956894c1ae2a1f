package archiveexport

import (
	"fmt"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"
)

// What follows the name of a key. A directory has no suffix.
const (
	suffixDatabase  = ".db"
	suffixDatabases = ".databases" // a directory, for a key that may have one of its own too
	suffixState     = ".state"
	suffixAlarms    = ".alarms.json"
	suffixTypes     = ".types.json"
)

// elementMax is how many bytes an element of a path has, give or take one character and without a suffix.
const elementMax = 220

// reservedEnd matches the end of a key whose directory would have the name of another key's file, or of SQLite's files beside it.
var reservedEnd = regexp.MustCompile(`(?i)\.(db|db-wal|db-shm|db-journal|databases|state|json)$`)

// nameOf returns the relative path for a key, without a suffix. No two keys have the same one.
func nameOf(key []byte) string {
	if found := reservedEnd.FindIndex(key); found != nil {
		return escape(key, found[0])
	}
	return escape(key, -1)
}

// entryName returns the path of an entry or database below the directory of its key.
func entryName(name []byte) string { return escape(name, -1) }

// escape writes as %XX the byte at reservedAt, and those that a file system or a terminal would treat specially. A long name continues
// in a subdirectory, after "%/".
func escape(key []byte, reservedAt int) string {
	var name strings.Builder
	elementAt := 0
	for at := 0; at < len(key); {
		if name.Len()-elementAt >= elementMax {
			name.WriteString("%/")
			elementAt = name.Len()
		}
		r, size := utf8.DecodeRune(key[at:])
		isHiding := r == '.' && name.Len() == elementAt
		if isHiding || at == reservedAt || r == utf8.RuneError || !unicode.IsPrint(r) || strings.ContainsRune(`%/\`, r) {
			for _, b := range key[at : at+size] {
				fmt.Fprintf(&name, "%%%02X", b)
			}
		} else {
			name.WriteRune(r)
		}
		at += size
	}
	return name.String()
}
