package controlplane

import (
	"fmt"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/wait"
)

func TestLateBeatIsNoReturn(t *testing.T) {
	t.Parallel()
	l := newLone(t, nil)
	l.registerTogether(lasting("n1", 1), lasting("n2", 2))
	send := func(body string) (response api.BeatResponse) {
		t.Helper()
		_, content := l.send("POST", "/v1/nodes/n1/beat", body)
		decodeJSON(t, content, &response)
		return response
	}
	wait.For(t, "n1 to be down", func() bool { // a leader forgets a stop when it first sees the session
		send(`{"leaving":true}`)
		return l.first.local.State().Nodes.Get("n1").Status == api.NodeDown
	})

	late := send(`{"challenge":0}`)
	if late.Challenge == 0 {
		t.Fatalf("the late beat got %+v", late)
	}
	wait.For(t, "a later round of the leader", func() bool {
		l.send("POST", "/v1/nodes/n2/beat", `{"leaving":true}`)
		return l.first.local.State().Nodes.Get("n2").Status == api.NodeDown
	})
	if status := l.first.local.State().Nodes.Get("n1").Status; status != api.NodeDown {
		t.Errorf("after a late beat, n1 is %s", status)
	}
	wait.For(t, "n1 to return", func() bool {
		late = send(fmt.Sprintf(`{"challenge":%d}`, late.Challenge))
		return l.first.local.State().Nodes.Get("n1").Status == api.NodeUp
	})
}

func TestLateBeatOfProxyIsNoReturn(t *testing.T) {
	t.Parallel()
	l := newLone(t, nil)
	send := func(challenge uint64) (response api.ProxyBeatResponse) {
		t.Helper()
		_, content := l.send("POST", "/v1/proxies/p1/beat", fmt.Sprintf(`{"address":"127.0.0.1:8080","challenge":%d}`, challenge))
		decodeJSON(t, content, &response)
		return response
	}
	is := func(status string) bool {
		proxies := l.first.beats.Proxies(time.Now())
		return len(proxies) == 1 && proxies[0].Status == status
	}
	send(0)
	wait.For(t, "p1 to be down", func() bool { return statuses(l.Member) == "p1=down " })
	late := send(0)
	if late.Challenge == 0 || !is(api.ProxyDown) {
		t.Fatalf("the late beat got %+v", late)
	}
	wait.For(t, "p1 to return", func() bool {
		late = send(late.Challenge)
		return is(api.ProxyUp)
	})
}
