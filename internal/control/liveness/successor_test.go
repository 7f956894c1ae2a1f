package liveness

import (
	"testing"
	"time"

	"github.com/stead-io/stead/api"
)

func TestHasSuccessor(t *testing.T) {
	const address = "10.0.0.9/24"
	f := func(name string, other api.ProxyBeat, cutOff string, want bool) {
		t.Helper()
		fleet, now := NewFleet(), time.Unix(1e9, 0)
		other.Address = "10.0.0.2:80"
		for id, beat := range map[api.ProxyID]api.ProxyBeat{"p1": {Address: "10.0.0.1:80", FloatingAddresses: []string{address}}, "p2": other} {
			problem := fleet.RecordBeat(id, beat, now)
			if problem != nil {
				t.Fatal(problem)
			}
		}
		fleet.SetCutOff("p2", cutOff)
		if got := fleet.HasSuccessor("p1", now); got != want {
			t.Errorf("%s: got %v", name, got)
		}
	}
	standby := []api.StandbyAddress{{Address: address}}
	f("a standby", api.ProxyBeat{FloatingStandby: standby}, "", true)
	f("a proxy without floating addresses", api.ProxyBeat{}, "", false)
	f("a standby that is cut off too", api.ProxyBeat{FloatingStandby: standby}, "it reaches no node", false)
	f("a standby that stops", api.ProxyBeat{FloatingStandby: standby, Leaving: true}, "", false)
	f("a standby with a fault", api.ProxyBeat{FloatingStandby: []api.StandbyAddress{{Address: address, Fault: "no link"}}}, "", false)
}
