package doctor

import (
	"context"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
)

func (fakeAsker) Restrictions(context.Context) (api.Restrictions, error) {
	return api.Restrictions{}, nil
}

// TestCheckKeys: findings name the keys if they are known, and a command that can be pasted.
func TestCheckKeys(t *testing.T) {
	f := func(status api.KeyStatus, key, want string) {
		t.Helper()
		facts := healthy()
		facts.Restrictions = &api.Restrictions{Keys: []api.Restriction{
			{Key: key, Status: status, Until: time.Unix(60, 0).UTC(), Offences: 1, Node: "n2", Reason: "the service has frozen"},
		}}
		r := &report{check: "keys"}
		if checkKeys(facts, r); describeLines(r.lines()) != "[{warn keys "+want+"}]" {
			t.Errorf("got  %v\nwant %s", r.lines(), want)
		}
	}
	const suspended = " is suspended until 1970-01-01T00:01:00Z (offence 1): it was in progress on node n2, and the service has frozen " +
		"see the service's log on n2; after the repair: stead keys resume "
	f(api.KeySuspended, "acme", "key acme"+suspended+"acme")
	f(api.KeySuspended, "a%20b", "key a%20b"+suspended+"KEY")
	f(api.KeySuspended, "", "a key"+suspended+"KEY")
	f(api.KeySuspect, "acme", "the service on node n2 has failed, with 1 suspect: acme nothing: they run one at a time for a short while; to list them: stead keys suspended")
}

func TestCheckStarts(t *testing.T) {
	facts, r := healthy(), &report{}
	failed := &api.FailedKeys{Count: 7, Examples: []api.FailedKey{{Key: "acme", Reason: "exit status 3"}}}
	facts.Nodes.Nodes[0].Load = &api.Load{Programs: &api.ProgramReport{Failed: failed}}
	checkKeys(facts, r)
	if got := r.lines(); len(got) != 2 || got[0].What != "key acme cannot start on node n1: exit status 3" || got[1].What != "7 keys cannot start on node n1" {
		t.Error(got)
	}
}
