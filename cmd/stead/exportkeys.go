package main

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/databases"
)

// keySelection has the flags that limit an export to some keys.
type keySelection struct {
	keys  []string
	isHex bool
}

func (k *keySelection) addFlags(flags *pflag.FlagSet) {
	flags.StringArrayVar(&k.keys, "key", nil, "export only this `key`; can be repeated")
	flags.BoolVar(&k.isHex, "hex", false, "the keys are in hex")
}

// parse returns the selection for the patterns of databases and directories, which may be empty. Directories need a pattern: with
// --replace, a path such as "." would lose all that is in it.
func (k *keySelection) parse(pattern, directories string) (selection databases.Selection, err error) {
	for _, text := range k.keys {
		key, err := parseKey(text, k.isHex)
		if err == nil {
			err = checkKeys(string(key))
		}
		if err != nil {
			return selection, err
		}
		selection.Keys = append(selection.Keys, key)
	}
	selection.ChoosePattern = len(k.keys) > 0 && pattern+directories == ""
	if len(k.keys) == 1 && pattern != "" && !strings.ContainsAny(pattern, "{*") {
		selection.Path, err = filepath.Abs(pattern)
	}
	return selection, err
}

// exportsDirectories reports whether the keys of the cluster are directories or databases. It refuses a cluster that has neither.
func (s *clientCommand) exportsDirectories() (bool, error) {
	list, err := s.Nodes(s.command.Context())
	if err != nil {
		return false, err
	}
	for _, node := range list.Nodes {
		switch kind := node.Kind(); {
		case kind.RunsPrograms():
			return true, nil
		case kind.Serves(api.KindSQLite):
			return false, nil
		}
	}
	if i := slices.IndexFunc(list.Nodes, func(node api.Node) bool { return node.Kind() != "" }); i >= 0 {
		return false, advisedError{
			api.NewProblem(api.CodeUnsupported, "nodes of the kind %s have no databases or directories to export", list.Nodes[i].Kind().Describe()),
			"read the key through your service, or keep its state under another key: stead keys copy",
		}
	}
	return false, nil
}
