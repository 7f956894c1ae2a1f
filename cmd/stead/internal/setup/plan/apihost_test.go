package plan

import (
	"strings"
	"testing"

	"github.com/stead-io/stead/cmd/stead/internal/setup/spec"
)

func TestAPIHost(t *testing.T) {
	f := func(setting, listed []string, wanted ...string) Plan {
		t.Helper()
		in := applied(3)
		if setting != nil {
			in.set(spec.Proxy, APIHostSetting, setting...)
		}
		in.Cluster.APIHosts = listed
		return expectPlan(t, in, wanted...)
	}
	one := []string{"api.test"}
	added := f([]string{"API.test"}, nil, "1  lead api.test to the control API", "2  wait")
	if script := added.Steps[0].Scripts[0]; !strings.Contains(script, Call("stead", "domains", "add", "api.test", "--api")) {
		t.Errorf("the step runs %s", script)
	}
	f(one, one, "nothing to change")
	f(nil, one, "nothing to change", "api.test still leads to the control API")
	f([]string{"new.test"}, one, "lead new.test", "remove the host api.test")
	if removed := f([]string{""}, one, "1  remove the host api.test"); removed.Question() == "" {
		t.Error("the host is removed without a question")
	}
}
