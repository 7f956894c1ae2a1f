package assignments

import (
	"errors"
	"regexp"
	"strings"
)

// The dialects.
var (
	// DotEnv is that of a file such as .env. A line may begin with export, and end with a comment. A value in quotes may span lines, and
	// one in double quotes may have \n and \t.
	DotEnv = Dialect{commentMarks: "#", name: nameIn(`^[ \t]*(?:export[ \t]+)?([A-Za-z_][\w.]*)[ \t]*$`), value: dotEnvValue}
	// Systemd is that of an EnvironmentFile. Quotes and backslashes continue a value on the next line, and no comment follows a value.
	Systemd = Dialect{commentMarks: "#;", name: nameIn(`^[ \t\r]*([A-Za-z_]\w*)[ \t]*$`), value: systemdValue}
	// Settings is that of Stead's own files. A value is on one line, and is read by Unquote.
	Settings = Dialect{commentMarks: "#", name: settingName, value: settingValue}
	// Credentials is that of Amazon's shared credentials file, and of the lines that export the same variables in a shell.
	Credentials = Dialect{commentMarks: "#;", hasSections: true, name: credentialName, value: credentialValue}
)

var errQuotes = errors.New("its quotes do not match")

// nameIn returns a function that takes the first group of an expression for the name.
func nameIn(expression string) func(string) (string, bool) {
	compiled := regexp.MustCompile(expression)
	return func(head string) (string, bool) {
		if match := compiled.FindStringSubmatch(head); match != nil {
			return match[1], true
		}
		return "", false
	}
}

var (
	dotEnvWritten = regexp.MustCompile(`\A((?:[ \t]*"((?:[^"\\]|\\[\s\S])*)"|[ \t]*'([^']*)'|(?:[ \t]*([^\s"'].*?))??)(?:[ \t]+#.*)?[ \t]*)(?:\n|\z)`)
	dotEnvEscapes = strings.NewReplacer(`\n`, "\n", `\t`, "\t", `\"`, `"`, `\$`, "$", `\\`, `\`)
)

func dotEnvValue(text string) (value string, length int, err error) {
	match := dotEnvWritten.FindStringSubmatch(text)
	if match == nil {
		return "", 0, errQuotes
	}
	return dotEnvEscapes.Replace(match[2]) + match[3] + match[4], len(match[1]), nil
}

// A value of systemd has texts in quotes, and then the rest of the line.
var (
	systemdWritten = regexp.MustCompile(`(?s)\A(?:"(?:[^"\\]|\\.)*"|'[^']*'|[ \t])*(?:[^\n\\]|\\.)*`)
	quotedPart     = regexp.MustCompile(`(?s)\A[ \t]*(?:"((?:[^"\\]|\\.)*)"|'([^']*)')`)
	quotedEscape   = regexp.MustCompile("\\\\(?:\n|([\"\\\\$`]))")
	plainEscape    = regexp.MustCompile(`\\(?:\n|(.))`)
)

func systemdValue(text string) (value string, length int, err error) {
	rest := systemdWritten.FindString(text)
	length = len(rest)
	for {
		match := quotedPart.FindStringSubmatch(rest)
		if match == nil {
			return value + plainEscape.ReplaceAllString(strings.TrimSpace(rest), "$1"), length, nil
		}
		value += quotedEscape.ReplaceAllString(match[1], "$1") + match[2]
		rest = rest[len(match[0]):]
	}
}

func settingName(head string) (string, bool) { return strings.TrimSpace(head), true }

func settingValue(text string) (value string, length int, err error) {
	line := firstLine(text)
	value, err = Unquote(line)
	return value, len(line), err
}

func credentialName(head string) (string, bool) {
	return settingName(strings.TrimPrefix(strings.TrimSpace(head), "export "))
}

// credentialValue ignores what follows a closing quote, such as a shell's semicolon.
func credentialValue(text string) (value string, length int, err error) {
	line := firstLine(text)
	trimmed := strings.TrimSpace(line)
	value, _, isQuoted := cutQuoted(trimmed)
	if !isQuoted {
		value = strings.TrimSpace(CutComment(strings.ReplaceAll(trimmed, "\t", " ")))
	}
	return value, len(line), nil
}

// Unquote returns a value in a line of a text file, without quotes around it and without a comment after it.
func Unquote(text string) (string, error) {
	trimmed := strings.TrimSpace(text)
	if !beginsWithQuote(trimmed) {
		return strings.TrimSpace(CutComment(text)), nil
	}
	value, rest, isClosed := cutQuoted(trimmed)
	rest = strings.TrimSpace(rest)
	switch {
	case !isClosed:
		return "", errors.New("a quote is not closed")
	case rest != "" && rest[0] != '#':
		return "", errors.New("there is text after the closing quote; put quotes around the whole value or remove them")
	}
	return value, nil
}

func beginsWithQuote(text string) bool { return text != "" && (text[0] == '"' || text[0] == '\'') }

// cutQuoted returns what is between the quotes with which a text begins, and what follows them.
func cutQuoted(text string) (inner, rest string, isQuoted bool) {
	if !beginsWithQuote(text) {
		return "", "", false
	}
	return strings.Cut(text[1:], text[:1])
}

// CutComment removes a comment after a value. It begins with # after white space, because values can contain # themselves.
func CutComment(text string) string {
	for i := 1; i < len(text); i++ {
		if text[i] == '#' && strings.IndexByte(" \t\n", text[i-1]) >= 0 {
			return text[:i]
		}
	}
	return text
}
