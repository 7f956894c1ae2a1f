package main

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/stead-io/stead/dataplane"
)

func flagsOf(t *testing.T, path string) *pflag.FlagSet {
	t.Helper()
	command, _ := commandOf(t, "stead "+path)
	return command.Flags()
}

// TestOldFlagNames: the old name and its variable set the flag. The variable of the new name does not.
func TestOldFlagNames(t *testing.T) {
	f := func(path, name, old, value string) {
		t.Helper()
		flags := flagsOf(t, path)
		if err := flags.Parse([]string{"--" + old + "=" + value}); err != nil || flags.Lookup(name).Name != name || !flags.Changed(name) {
			t.Errorf("%s --%s does not set --%s: %v", path, old, name, err)
		}
		for variable, want := range map[string]bool{variableOf(old): true, variableOf(name): false} {
			flags := flagsOf(t, path)
			err := bindEnvironment(flags, func(asked string) string { return map[string]string{variable: value}[asked] })
			if err != nil || flags.Changed(name) != want {
				t.Errorf("%s: %s sets --%s: %t, %v", path, variable, name, flags.Changed(name), err)
			}
		}
	}
	f("archive history", "before", "after", "7")
	f("keys each", "no-wait", "detach", "true")
	f("members add", "timeout", "wait", "1s")
	f("members replace", "timeout", "wait", "1s")
	f("proxy", "keys", "key", "query:tenant")
	f("restore", "replace", "over", "true")
	f("slots check", "timeout", "wait", "1s")
	f("snapshot save", "replace", "force", "true")

	for _, path := range []string{"archive export", "archive restore", "export", "import", "keys copy"} {
		if flags := flagsOf(t, path); flags.Parse([]string{"--over"}) != nil || !flags.Changed("replace") {
			t.Errorf("%s --over does not set --replace", path)
		}
	}
	if listed := listFlags(flagsOf(t, "proxy")); !slices.Contains(listed, dataplane.Setting{Name: "key", Source: sourceDefault}) {
		t.Errorf("the admin port lacks the setting key: %v", listed)
	}
}

// TestFlagNames: no command shows a synonym of a common flag, and the help names each flag that lacks the usual variable.
func TestFlagNames(t *testing.T) {
	synonyms := map[string]string{
		"over": "replace", "overwrite": "replace", "detach": "no-wait", "json": "output", "format": "output", "after": "before",
		"wait duration": "timeout", "key rules": "keys",
	}
	for _, command := range visibleCommands() {
		command.Flags().VisitAll(func(flag *pflag.Flag) {
			value, _ := pflag.UnquoteUsage(flag)
			if name := synonyms[flag.Name] + synonyms[flag.Name+" "+value]; name != "" && !flag.Hidden {
				t.Errorf("%s --%s: other commands call it --%s", command.CommandPath(), flag.Name, name)
			}
			variable := variableOf(releasedName(flag))
			if flag.Annotations[noVariableNote] != nil {
				variable = "none"
			}
			line := strings.TrimPrefix(command.CommandPath(), "stead ") + "( --[a-z-]+)* --" + flag.Name + "( --[a-z-]+)* +" + variable
			if variable != variableOf(flag.Name) && !regexp.MustCompile("\n  "+line+"\n").MatchString(environmentLong) {
				t.Errorf("stead help environment lacks the line %q", line)
			}
		})
	}
}
