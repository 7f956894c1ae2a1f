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
	noNetworks, shared, upgraded := SharedNetwork, node.Custom{Isolates: true, SharesNetwork: true}, node.Custom{Isolates: true, MayShareNetwork: true}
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
	f(fresh, onlyLandlock, Settings{}, "cannot isolate")
	f(fresh, onlyLandlock, Settings{Confine: true}, "confine")
	f(fresh, onlyLandlock, Settings{Confine: true, AllowNets: []string{"10.0.0.1"}}, "--allow-net is for")
	f(fresh, noNetworks, Settings{}, "cannot isolate")
	f(fresh, all, Settings{AllowPorts: []int{443}}, "sandbox+own-network")
	f(shared, all, Settings{}, "sandbox+confine")
	f(shared, all, Settings{OwnNetwork: true}, "sandbox+own-network")
	f(upgraded, all, Settings{}, "sandbox+own-network")
	f(upgraded, noNetworks, Settings{}, "sandbox+confine")
	f(upgraded, onlyLandlock, Settings{}, "cannot isolate")
	f(fresh, onlySandbox, Settings{}, "cannot isolate")
	f(fresh, onlySandbox, Settings{Sandbox: true, NoIsolation: true}, "sandbox")
	f(ofKind(api.KindPerKey), all, Settings{}, "rule out sandbox")
	f(ofKind(api.KindPerKey), all, Settings{Confine: true}, "confine")
	f(ofKind(api.KindPerKey), all, Settings{Sandbox: true}, "sandbox+own-network")
	f(ofKind(api.KindPerKeySandbox), onlyLandlock, Settings{}, "cannot isolate")
	f(earlier, all, Settings{}, "files")
	f(earlier, all, Settings{Sandbox: true}, "sandbox")
	f(earlier, all, Settings{NoIsolation: true}, "none")
	f(earlier, Means{}, Settings{}, "none")
}

func TestRootGivesProgramsAnotherUser(t *testing.T) {
	f := func(isNew bool, given Settings, want bool) {
		t.Helper()
		choice := Choice{Custom: node.Custom{Isolates: isNew}, IsRoot: true, try: func(Settings) error { return nil }}
		if chosen, err := choice.ChooseIsolation(given); err != nil || chosen.HasOtherUser != want {
			t.Errorf("%v: want %v: %v", chosen.Means(), want, err)
		}
	}
	f(true, Settings{}, true)
	f(true, Settings{Confine: true}, true)
	f(false, Settings{Sandbox: true}, true)
	f(true, Settings{Sandbox: true, NoIsolation: true}, false)
}
