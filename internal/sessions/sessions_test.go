package sessions_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/http/wire"
	"github.com/stead-io/stead/internal/sessions"
)

const hashKey = "000102030405060708090a0b0c0d0e0f"

// tags replaces the names of nodes in a test's text with their tags.
var tags = strings.NewReplacer("<n1>", tagOf("n1"), "<n2>", tagOf("n2"), "<down>", tagOf("down"), "<gone>", tagOf("gone"))

func tagOf(id api.NodeID) string { return sessions.TagOf(hashKey, id).String() }

func newTable(t testing.TB, setting api.Sessions) *sessions.Table {
	table, problem := sessions.NewTable(&ring.View{
		Settings: api.Settings{HashKey: hashKey, Sessions: setting},
		Table: &ring.Table{Nodes: []ring.Node{
			{ID: "n1", Status: ring.StatusUp, Weight: 9}, {}, {ID: "n2", Status: ring.StatusUp, Weight: 1},
			{ID: "down", Status: ring.StatusDown, Weight: 5, Resets: true}, {ID: "drained", Status: ring.StatusDraining, Weight: 5},
			{ID: "suspect", Status: ring.StatusSuspect, Weight: 5},
		}},
	})
	if problem != nil {
		t.Fatal(problem)
	}
	return table
}

func headOf(target, lines string) []byte {
	return []byte("GET " + target + " HTTP/1.1\r\nHost: example.com:8080\r\n" + strings.ReplaceAll(lines, "\n", "\r\n") + "\r\n")
}

func parse(t *testing.T, head []byte) *wire.Request {
	t.Helper()
	request := new(wire.Request)
	if err := request.Parse(head); err != nil {
		t.Fatal(err)
	}
	return request
}

func TestTagsDoNotChange(t *testing.T) {
	if got := tagOf("n1"); got != "a42ece13b64dd9c9" {
		t.Errorf("the tag is %s", got)
	}
	if sessions.TagOf(strings.Repeat("1", 32), "n1").String() == tagOf("n1") {
		t.Error("two services have the same tag")
	}
}

func TestReadAndUntag(t *testing.T) {
	f := func(setting api.Sessions, target, lines, want, wantTarget, wantLines string) {
		t.Helper()
		table, head := newTable(t, setting), headOf(tags.Replace(target), tags.Replace(lines))
		session, problem := table.Read(parse(t, head), "s")
		got := [...]string{"new", "untagged", "unknown"}[session.Kind]
		if session.Node != nil {
			got = string(session.Node.ID)
		} else if problem != nil {
			got = string(problem.Code)
		}
		if session.Kind == sessions.Tagged {
			head = table.Untag(head)
		}
		if got != want || !bytes.Equal(head, headOf(tags.Replace(wantTarget), tags.Replace(wantLines))) {
			t.Errorf("%s %q: got %s, want %s; the server gets %q", target, lines, got, want, head)
		}
	}
	header := func(lines, want, wantLines string) { t.Helper(); f("header:X-Id", "/", lines, want, "/", wantLines) }
	header("", "new", "")
	header("X-Id:\n", "new", "X-Id:\n")
	header("A: X-Id: <n2>~b\nx-id: \t<n1>~a~b \nB: 1\n", "n1", "A: X-Id: <n2>~b\nx-id: \ta~b \nB: 1\n")
	header("X-Id: <n1>~<n2>~a\n", "n1", "X-Id: <n2>~a\n")
	header("X-Id: <gone>~a\n", "unknown", "X-Id: a\n")
	header("X-Id: old~id\n", "untagged", "X-Id: old~id\n")
	header("X-Id: <n1>~\n", "untagged", "X-Id: <n1>~\n")
	header("X-Id: <n1>~a\nX-Id: b\n", "bad_key", "X-Id: <n1>~a\nX-Id: b\n")

	path := func(target, want, wantTarget string) {
		t.Helper()
		f("location:/files/", target, "", want, wantTarget, "")
	}
	path("/files/<n2>~a/b?c=<n1>~d", "n2", "/files/a/b?c=<n1>~d")
	path("/files/<n2>%7Ea", "n2", "/files/a")
	path("/files/<n2>%7ea", "n2", "/files/a")
	for _, same := range []string{"/files", "/files/", "/files/?a", "/other/<n1>~a", "/?/files/<n1>~a"} {
		path(same, "new", same)
	}
	for _, same := range []string{"/files/a", "/files/<n1>~", "/files/<n1>~/a", "/files/<n1>~../admin", "/files/<n1>~%2E%2e/admin", "/files/a/<n1>~b"} {
		path(same, "untagged", same)
	}

	cookie := func(lines, want string) { t.Helper(); f("cookie", "/", lines, want, "/", lines) }
	cookie("", "untagged")
	cookie("Cookie: a=1; s=<n2>; b=2\n", "n2")
	cookie("Cookie: a=1\ncookie: s=\"<n1>\"\n", "n1")
	cookie("Cookie: s=<n1>; s=<n2>\n", "n1")
	cookie("Cookie: s=<gone>; s=<down>; s=x; s=<n2>\n", "n2")
	cookie("Cookie: s=<gone>\n", "unknown")
	cookie("Cookie: s=<n1>0; s-other=<n1>\n", "untagged")
}

func TestTag(t *testing.T) {
	f := func(setting api.Sessions, target, lines, want string) {
		t.Helper()
		request := parse(t, headOf(tags.Replace(target), "X-Forwarded-Host: front.example\nForwarded: for=x;Host=\"far.example:444\"\n"))
		response := func(lines string) string {
			return "HTTP/1.1 201 Created\r\n" + strings.ReplaceAll(tags.Replace(lines), "\n", "\r\n")
		}
		if got := newTable(t, setting).Tag([]byte(response(lines)), sessions.TagOf(hashKey, "n1"), request); string(got) != response(want) {
			t.Errorf("got %q, want %q", got, response(want))
		}
	}
	f("header:X-Id", "/", "x-id: a\nX-Id:\nX-Id-2: b\nX-ID:c\nLocation: /a\n", "x-id: <n1>~a\nX-Id:\nX-Id-2: b\nX-ID:<n1>~c\nLocation: /a\n")
	f("cookie", "/", "Location: /files/a\n", "Location: /files/a\n")
	f("location:/files/", "/", "content-location: /files/a\nLocation: /files/b \n", "content-location: /files/<n1>~a\nLocation: /files/<n1>~b \n")

	location := func(target, value, want string) {
		t.Helper()
		f("location:/files/", target, "Location: "+value+"\n", "Location: "+want+"\n")
	}
	location("/files", "/files/a/b?c#d", "/files/<n1>~a/b?c#d")
	for _, origin := range []string{"http://example.com:8080", "https://EXAMPLE.com", "//example.com:8080", "https://front.example", "https://far.example:444"} {
		location("/files", origin+"/files/a", origin+"/files/<n1>~a")
	}
	location("/files", "files/a%2Fb?x=//y", "/files/<n1>~a%2Fb?x=//y")
	location("/files/", "a", "/files/<n1>~a")
	location("/api/new?x=1", "../files/a", "/files/<n1>~a")
	location("/files/<n1>~a", "./b", "/files/<n1>~b")
	for _, same := range []string{
		"", "?x", "#x", "status", "/files/", "/files/?a", "/files", "/login?next=/files/a", "/files/<n2>~a", "/files/../a", "mailto:a@example.com",
		"https://s3.example/files/a", "http://example.com:9000/files/a", "http://example.com", "http://example.com?/files/a",
	} {
		location("/files/<n1>~a/", same, same)
	}
}

func TestChooseFollowsTheWeights(t *testing.T) {
	table := newTable(t, "cookie")
	f := func(failed []api.NodeID, want string) {
		t.Helper()
		counts := make(map[api.NodeID]int)
		for turn := range uint64(1000) {
			counts[table.Choose(turn, failed).ID]++
		}
		if got := fmt.Sprint(counts); got != want {
			t.Errorf("after %v failed: got %s, want %s", failed, got, want)
		}
	}
	f(nil, "map[n1:900 n2:100]")
	f([]api.NodeID{"n1"}, "map[n2:1000]")
	f([]api.NodeID{"n1", "n2"}, "map[n1:900 n2:100]")
}

func TestCookiesOfServicesDiffer(t *testing.T) {
	for sticky, want := range map[string]string{"stead-key": "stead-session", "stead-key-shop": "stead-session-shop", "__Host-k": "__Host-k_session"} {
		if got := sessions.CookieName(sticky); got != want {
			t.Errorf("%s: got %s, want %s", sticky, got, want)
		}
	}
}

// FuzzRequest checks that the server gets a valid request that lacks only the tag.
func FuzzRequest(f *testing.F) {
	for _, seed := range []string{"<n1>~a", "<n1>%7Ea/b", "<gone>~..", "<n2>", "a~b", ""} {
		f.Add(tags.Replace(seed), tags.Replace(seed))
	}
	tables := []*sessions.Table{newTable(f, "cookie"), newTable(f, "header:X-Id"), newTable(f, "location:/files/")}
	f.Fuzz(func(t *testing.T, path, value string) {
		head, request := headOf("/files/"+path, "X-Id:"+value+"\nCookie: s="+value+"\n"), new(wire.Request)
		if wire.HeadLength(head) != len(head) || request.Parse(head) != nil {
			return
		}
		for _, table := range tables {
			session, _ := table.Read(request, "s")
			if session.Node != nil && !strings.Contains(path+value, tagOf(session.Node.ID)) {
				t.Fatalf("%q reaches %s without its tag", head, session.Node.ID)
			}
			if session.Kind != sessions.Tagged || session.ID == nil {
				continue
			}
			sent := parse(t, table.Untag(bytes.Clone(head)))
			got, want := string(sent.Target), "/files/"+string(session.ID)
			if table.Rule.Source == api.SessionInHeader {
				got, want = valueOf(sent, "X-Id"), strings.TrimLeft(string(session.ID), " \t")
			}
			if got != want {
				t.Fatalf("%q: the server gets %q, not %q", head, got, want)
			}
		}
	})
}

// FuzzIssuedID checks that an id comes back to its node as it was issued.
func FuzzIssuedID(f *testing.F) {
	for _, seed := range []string{"a", "a/b?c", "<gone>~a", "%2e", "../x", "http://example.com/files/a"} {
		f.Add(tags.Replace(seed))
	}
	byHeader, byPath, tag := newTable(f, "header:X-Id"), newTable(f, "location:/files/"), sessions.TagOf(hashKey, "n1")
	f.Fuzz(func(t *testing.T, id string) {
		head, issued := headOf("/files/"+id, "X-Id: "+id+"\nLocation: /files/"+id+"\nContent-Location: "+id+"\n"), new(wire.Request)
		if strings.ContainsAny(id, "\r\n\t ") || id == "" || issued.Parse(head) != nil {
			return
		}
		back := byHeader.Tag(bytes.Clone(head), tag, issued)
		if session, _ := byHeader.Read(parse(t, back), ""); session.Tag != tag || !bytes.Equal(byHeader.Untag(back), head) {
			t.Fatalf("%q comes back as %q", id, back)
		}
		location := valueOf(parse(t, byPath.Tag(bytes.Clone(head), tag, issued)), "Location")
		if location == "/files/"+id {
			return
		}
		back = headOf(location, "")
		if session, _ := byPath.Read(parse(t, back), ""); session.Tag != tag || !bytes.Equal(byPath.Untag(back), headOf("/files/"+id, "")) {
			t.Fatalf("%q comes back as %q", id, back)
		}
	})
}

func valueOf(request *wire.Request, name string) string {
	for _, field := range request.Fields {
		if wire.EqualFold(field.Name, name) {
			return string(field.Value)
		}
	}
	return ""
}
