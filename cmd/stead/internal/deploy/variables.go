package deploy

import (
	"fmt"
	"regexp"
	"strings"
)

// assignment matches a line of a file of variables. A value in quotes may span lines.
var assignment = regexp.MustCompile(`^[ \t]*(?:#.*|(?:export[ \t]+)?([A-Za-z_][\w.]*)[ \t]*=` +
	`(?:[ \t]*"((?:[^"\\]|\\[\s\S])*)"|[ \t]*'([^']*)'|(?:[ \t]*([^\s"'].*?))??)(?:[ \t]+#.*)?)?[ \t]*(?:\n|$)`)

var escapes = strings.NewReplacer(`\n`, "\n", `\t`, "\t", `\"`, `"`, `\$`, "$", `\\`, `\`)

// ReadVariables returns NAME=VALUE for each variable in a file such as .env. It expands no $NAME, since passwords have such text. No
// error quotes the file.
func ReadVariables(path string) (variables []string, err error) {
	text, err := readText(path)
	for line := 1; err == nil && text != ""; {
		match := assignment.FindStringSubmatch(text)
		if match == nil {
			return nil, fmt.Errorf("line %d of %s is not NAME=VALUE, or its quotes do not match", line, path)
		} else if match[1] != "" {
			variables = append(variables, match[1]+"="+escapes.Replace(match[2])+match[3]+match[4])
		}
		text, line = text[len(match[0]):], line+strings.Count(match[0], "\n")
	}
	return variables, err
}
