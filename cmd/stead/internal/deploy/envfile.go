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
func ReadVariables(path string) ([]string, error) {
	text, err := readText(path)
	if err != nil {
		return nil, err
	}
	return ParseVariables(text, path)
}

// ParseVariables is ReadVariables for the text of a file, whose lines end with \n.
func ParseVariables(text, path string) (variables []string, err error) {
	for line := 1; text != ""; {
		match := assignment.FindStringSubmatch(text)
		if match == nil {
			return nil, fmt.Errorf("line %d of %s is not NAME=VALUE, or its quotes do not match", line, path)
		} else if match[1] != "" {
			variables = append(variables, match[1]+"="+escapes.Replace(match[2])+match[3]+match[4])
		}
		text, line = text[len(match[0]):], line+strings.Count(match[0], "\n")
	}
	return variables, nil
}
