package perkey

import (
	"errors"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/node"
)

func TestChooseIsolation(t *testing.T) {
	all, onlyLandlock, onlySandbox := Means{true, true, true}, Means{Confine: true}, Means{Sandbox: true}
	fresh, earlier := node.Custom{Isolates: true}, node.Custom{Kinds: []api.Kind{api.KindPerKey}}
	ofKind := func(kind api.Kind) node.Custom { return node.Custom{Isolates: true, Kinds: []api.Kind{kind}} }
	f := func(custom node.Custom, machine Means, given Settings, want string) {
		t.Helper()
		try := func(s Settings) error {
			if machine.with(s.Means()) != machine || s.ConfineFiles && !machine.Confine {
				return errors.New("the machine lacks it")
			}
			return nil
		}
		chosen, err := Choice{Custom: custom, try: try}.ChooseIsolation(given)
		got := chosen.Means().String()
		if chosen.ConfineFiles {
			got = "files"
		}
		if err != nil {
			got = err.Error()
		}
		if got != want && (err == nil || !strings.Contains(got, want)) {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	f(fresh, all, Settings{}, "sandbox+own-network")
	f(fresh, all, Settings{Sandbox: true}, "sandbox+own-network")
	f(fresh, all, Settings{Sandbox: true, Confine: true}, "sandbox+confine")
	f(fresh, all, Settings{Confine: true}, "confine")
	f(fresh, all, Settings{MorePorts: true}, "sandbox+confine")
	f(fresh, all, Settings{NoIsolation: true}, "none")
	f(fresh, onlyLandlock, Settings{}, "confine")
	f(fresh, onlyLandlock, Settings{AllowNets: []string{"10.0.0.1"}}, "--allow-net is for")
	f(fresh, onlySandbox, Settings{}, "cannot isolate")
	f(fresh, onlySandbox, Settings{Sandbox: true, NoIsolation: true}, "sandbox")
	f(ofKind(api.KindPerKey), all, Settings{}, "confine")
	f(ofKind(api.KindPerKey), all, Settings{Sandbox: true}, "sandbox+own-network")
	f(ofKind(api.KindPerKeySandbox), onlyLandlock, Settings{}, "cannot isolate")
	f(earlier, all, Settings{}, "files")
	f(earlier, all, Settings{Sandbox: true}, "sandbox")
	f(earlier, all, Settings{NoIsolation: true}, "none")
	f(earlier, Means{}, Settings{}, "none")
}
