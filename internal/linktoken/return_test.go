package linktoken

import (
	"net/http"
	"strings"
	"testing"
	"time"
)

func TestAddReturn(t *testing.T) {
	first := Request{Method: "POST", Target: "/albums/7?x=1", Base: "https://shop.example", Header: http.Header{"Cookie": {"a=b"}, "X-User": {"ann"}}}
	f := func(status int, location, want string) {
		t.Helper()
		link, fragment, _ := strings.Cut(AddReturn("key", first, status, location, time.Now()), "#")
		token, target, found := CutReturn("key", link)
		if got := strings.TrimSpace(token.Method + " " + target + " " + fragment); got != want {
			t.Errorf("%d to %s: %s, want %s", status, location, got, want)
		}
		if found && (len(token.Header) != 1 || !token.IsFor(token.Method, strings.TrimPrefix(target, first.Base))) {
			t.Errorf("%d to %s: the token holds %+v", status, location, token)
		}
		if _, _, found := CutReturn("other", link); found {
			t.Errorf("%d to %s: another cluster accepts the token", status, location)
		}
	}
	f(303, "/done?y=2#top", "GET https://shop.example/done?y=2 top")
	f(302, "8", "GET https://shop.example/albums/8")
	f(307, "https://SHOP.example:443", "POST https://shop.example/")
	f(308, "//shop.example/a", "POST https://shop.example/a")
	f(201, "/albums/8", "/albums/8")
	for _, other := range []string{"http://shop.example/a", "//other.example/a", "https://shop.example:8443/", "%", "/" + strings.Repeat("x", lengthMax)} {
		f(303, other, other)
	}
}

func FuzzOpen(f *testing.F) {
	key := returnKey("key")
	f.Add([]byte("\x03GET\x01/\x00\x00\x010\x010\x01a\x01b"))
	f.Add([]byte("\xff\xff\xff\x01"))
	f.Fuzz(func(t *testing.T, plain []byte) {
		r, isValid := Open(key, key.Seal(nil, nil, plain, nil))
		if again, _ := Open(key, r.Seal(key, nil)); isValid && (again.Target != r.Target || len(again.Header) != len(r.Header)) {
			t.Errorf("%+v has become %+v", r, again)
		}
	})
}
