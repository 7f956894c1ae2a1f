package deploy

import (
	"fmt"

	"github.com/stead-io/stead/internal/assignments"
)

// ReadVariables returns NAME=VALUE for each variable in a file such as .env. No error quotes the file.
func ReadVariables(path string) (variables []string, err error) {
	text, err := readText(path)
	if err != nil {
		return nil, err
	}
	for a, err := range assignments.DotEnv.Parse(text) {
		if err != nil {
			return nil, fmt.Errorf("line %d of %s is not NAME=VALUE, or its quotes do not match", a.Line, path)
		}
		variables = append(variables, a.Name+"="+a.Value)
	}
	return variables, nil
}
