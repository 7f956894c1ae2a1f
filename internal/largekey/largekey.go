// Package largekey has the words about a key that is too large. The doctor, the key's log and the node's log all use them. It is pure.
package largekey

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/dustin/go-humanize"

	"github.com/stead-io/stead/api"
)

// Finding returns the words that follow the key's name.
func Finding(key api.LargeKey) string {
	text := fmt.Sprintf("%s: %s. It has %s in %v", key.State.Describe(), key.Reason, size(key.Bytes), api.FileCount{Count: key.Files})
	if key.Largest != "" {
		text += fmt.Sprintf("; the largest is %s, with %s", readable(key.Largest), size(key.LargestBytes))
	}
	if key.Fullest != "" {
		text += fmt.Sprintf("; %d are in %s", key.FullestFiles, readable(key.Fullest))
	}
	return text
}

// Remedy says what an operator can type. Only the operator knows whether a file can go.
func Remedy(key api.LargeKey) string {
	name := argument(key.Key, "KEY")
	room := fmt.Sprintf("enlarge the disk or add a node, or let the key use the last room: stead keys limit %s --bytes SIZE", name)
	if key.Cause == api.SizeCauseLimit {
		room = fmt.Sprintf("raise its limit: stead keys limit %s --bytes SIZE", name)
	}
	var removal string
	switch {
	case key.Cause == api.SizeCauseUnreplicated:
		return fmt.Sprintf("to drop its temporary files: stead keys restart %s ; if its program keeps writing: stead keys suspend %s ; "+
			"or enlarge the disk", name, name)
	case key.ByOneWrite:
		return "nothing if that write is unwanted; otherwise " + room
	case key.Fullest != "":
		removal = fmt.Sprintf("if that directory can go: stead keys rm %s --recursive %s", name, argument(key.Fullest, "PATH"))
	case key.Largest != "":
		removal = fmt.Sprintf("if that file can go: stead keys rm %s %s", name, argument(key.Largest, "PATH"))
	default:
		return room
	}
	return fmt.Sprintf("%s ; if its program keeps writing: stead keys suspend %s ; or %s", removal, name, room)
}

// plainWord matches what a shell and the command take as it is. Tenants choose the names of their files.
var plainWord = regexp.MustCompile(`^[A-Za-z0-9_.][A-Za-z0-9_./-]{0,199}$`)

// argument returns an encoded key or path as it can be typed, or a placeholder.
func argument(encoded, placeholder string) string {
	decoded, err := api.DecodeKey(encoded)
	if err != nil || !plainWord.Match(decoded) {
		return placeholder
	}
	return string(decoded)
}

// readable returns an encoded path with its slashes.
func readable(encoded string) string { return strings.ReplaceAll(encoded, "%2F", "/") }

func size(bytes int64) string { return humanize.IBytes(uint64(max(0, bytes))) }
