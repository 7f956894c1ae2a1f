// Package commalist reads lists as people type them: with commas between the elements, and perhaps with white space around each.
// Empty elements stay, so that the caller can refuse them: they often come from a variable that is not set.
package commalist

import (
	"regexp"
	"strings"
)

// quotedOrComma matches an element in quotes, as in CSV, or a comma with the white space around it.
var quotedOrComma = regexp.MustCompile(`"[^"]*"|[\s\p{Zs}]*,[\s\p{Zs}]*`)

// Trim returns a list without the white space around its elements. It changes nothing between double quotes.
func Trim(list string) string {
	trimmed := quotedOrComma.ReplaceAllStringFunc(strings.TrimSpace(list), strings.TrimSpace)
	if trimmed == "" {
		return list // a blank element is not an empty list
	}
	return trimmed
}

// Split returns the elements of a list that has no quotes.
func Split(list string) []string { return strings.Split(Trim(list), ",") }
