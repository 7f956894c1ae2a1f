package split

import (
	"regexp"
	"strings"
)

// token matches a token of SQL, as far as that is needed to find the arguments of a virtual table.
var token = regexp.MustCompile(`(?s)--[^\n]*|/\*.*?\*/|'(?:[^']|'')*'|"(?:[^"]|"")*"|` + "`(?:[^`]|``)*`" + `|\[[^\]]*\]|[\w$\x{80}-\x{10ffff}]+|\S`)

// parseVirtual returns the module of a virtual table, and its arguments of the form NAME=VALUE. An ordinary table has no module.
func parseVirtual(sql string) (module string, options map[string]string) {
	rest, isVirtual := strings.CutPrefix(sql, "CREATE VIRTUAL TABLE ") // SQLite stores these words in this form
	if !isVirtual {
		return "", nil
	}
	var tokens []string
	for _, t := range token.FindAllString(rest, -1) {
		if !strings.HasPrefix(t, "--") && !strings.HasPrefix(t, "/*") {
			tokens = append(tokens, t)
		}
	}
	options = make(map[string]string)
	for i := 1; i+1 < len(tokens); i++ {
		switch {
		case module == "" && isSameName(tokens[i], "using"):
			module = lower(unquote(tokens[i+1]))
		case tokens[i] == "=" && (tokens[i+1] == "," || tokens[i+1] == ")"):
			options[lower(tokens[i-1])] = ""
		case tokens[i] == "=":
			options[lower(tokens[i-1])] = unquote(tokens[i+1])
		}
	}
	return module, options
}

// quote returns a name as SQL spells it.
func quote(name string) string { return `"` + strings.ReplaceAll(name, `"`, `""`) + `"` }

// unquote removes any of the quotes that SQLite allows around a name.
func unquote(name string) string {
	if len(name) < 2 {
		return name
	}
	first, inner, last := name[:1], name[1:len(name)-1], name[len(name)-1:]
	switch {
	case first == "[" && last == "]":
		return inner
	case first == last && strings.Contains("\"'`", first):
		return strings.ReplaceAll(inner, first+first, first)
	}
	return name
}

// qualified returns a list of columns of the table with an alias.
func qualified(alias string, names []string) []string {
	columns := make([]string, len(names))
	for i, name := range names {
		columns[i] = alias + "." + quote(name)
	}
	return columns
}

// isSameName compares names as SQLite does, which ignores the case of ASCII letters only.
func isSameName(a, b string) bool { return len(a) == len(b) && lower(a) == lower(b) }

func lower(name string) string {
	return strings.Map(func(r rune) rune {
		if 'A' <= r && r <= 'Z' {
			return r - 'A' + 'a'
		}
		return r
	}, name)
}
