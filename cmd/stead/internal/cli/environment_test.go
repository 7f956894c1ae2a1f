package cli

import (
	"strings"
	"testing"

	"github.com/spf13/pflag"
)

func TestBindEnvironment(t *testing.T) {
	f := func(args []string, environment map[string]string, want string) {
		t.Helper()
		flags := pflag.NewFlagSet("", pflag.ContinueOnError)
		name := flags.String("raft-listen", "default", "")
		list := flags.StringSlice("join", []string{"default"}, "")
		if err := flags.Parse(args); err != nil {
			t.Fatal(err)
		}
		if err := BindEnvironment(flags, func(name string) string { return environment[name] }); err != nil {
			t.Fatal(err)
		}
		if got := *name + " " + strings.Join(*list, "+"); got != want {
			t.Errorf("%v with %v: %s, want %s", args, environment, got, want)
		}
	}
	f(nil, nil, "default default")
	f(nil, map[string]string{"STEAD_RAFT_LISTEN": "a", "STEAD_JOIN": "b,c"}, "a b+c")
	f([]string{"--raft-listen=x", "--join=y", "--join=z"}, map[string]string{"STEAD_RAFT_LISTEN": "a", "STEAD_JOIN": "b"}, "x y+z")
	f(nil, map[string]string{"STEAD_RAFT_LISTEN": ""}, "default default")
}
