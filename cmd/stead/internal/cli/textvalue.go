package cli

import (
	"errors"
	"strings"
)

// ParseValue returns a value in a line of a text file, without quotes around it and without a comment after it.
func ParseValue(text string) (string, error) {
	value := strings.TrimSpace(text)
	if value == "" || value[0] != '"' && value[0] != '\'' {
		return strings.TrimSpace(cutComment(text)), nil
	}
	value, rest, closed := strings.Cut(value[1:], value[:1])
	rest = strings.TrimSpace(rest)
	switch {
	case !closed:
		return "", errors.New("a quote is not closed")
	case rest != "" && rest[0] != '#':
		return "", errors.New("there is text after the closing quote; put quotes around the whole value or remove them")
	}
	return value, nil
}

// cutComment removes a comment after a value. It begins with # after white space, because values can contain # themselves.
func cutComment(text string) string {
	for i := 1; i < len(text); i++ {
		if text[i] == '#' && strings.IndexByte(" \t\n", text[i-1]) >= 0 {
			return text[:i]
		}
	}
	return text
}
