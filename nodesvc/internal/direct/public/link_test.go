package public

import (
	"net/http"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/internal/linktoken"
)

func TestLinks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		maker := newLinkMaker()
		want := linktoken.Request{Method: "GET", Target: "/files/a%2fb's?x=1|2", Base: "https://shop.example", Length: 7}
		want.Header = http.Header{"Authorization": {"secret"}, "X-User": {"Jos\xe9", ""}} // not UTF-8
		target, err := maker.seal(want)
		if err != nil {
			t.Fatal(err)
		}
		if strings.Contains(target, "secret") {
			t.Errorf("the link shows the credentials: %s", target)
		}
		got, err := maker.open("GET", target)
		want.Expires = got.Expires
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("opened: %+v, %v; want %+v", got, err, want)
		}
		token := target[strings.LastIndex(target, "&"):]
		for _, same := range []string{"/files/a%2Fb%27s?x=1%7C2", "/f%69les/a%2Fb's?x=1|2"} {
			if _, err := maker.open("GET", same+token); err != nil {
				t.Errorf("%s means the same as the link, but: %v", same, err)
			}
		}
		refuse := func(name string, by *linkMaker, method, target string) {
			t.Helper()
			if got, err := by.open(method, target); err != errLinkInvalid {
				t.Errorf("%s: %+v, %v", name, got, err)
			}
		}
		refuse("another method", maker, "PUT", target)
		refuse("another path", maker, "GET", "/files/a/b's?x=1|2"+token)
		refuse("another query", maker, "GET", "/files/a%2Fb's?x=1|3"+token)
		refuse("a longer query", maker, "GET", "/files/a%2Fb's?x=1|2&y=1"+token)
		refuse("another process", newLinkMaker(), "GET", target)
		refuse("no token", maker, "GET", want.Target)
		refuse("an empty token", maker, "GET", want.Target+"&"+linkParameter)
		refuse("no target", maker, "GET", linkParameter)
		for i := len(target) - len(token) + 1; i < len(target)-1; i++ { // the last character has unused bits
			changed := []byte(target)
			changed[i] ^= 1
			refuse("a changed token", maker, "GET", string(changed))
		}

		time.Sleep(linkLifetime - time.Second)
		if _, err := maker.open("GET", target); err != nil {
			t.Errorf("just before its end: %v", err)
		}
		time.Sleep(2 * time.Second)
		for _, age := range []time.Duration{0, 3 * time.Hour} {
			time.Sleep(age)
			if _, err := maker.seal(want); err != nil { // with a new key, if that is due
				t.Fatal(err)
			}
			if got, err := maker.open("GET", target); err != errLinkExpired || got.Base != want.Base || got.Target != want.Target {
				t.Errorf("an old link: %+v, %v", got, err)
			}
			refuse("an old link with another method", maker, "PUT", target)
			refuse("an old link with another path", maker, "GET", "/other"+token)
		}
	})
}

// TestKeyRotation: links outlive the key with which they were made, but no key is kept for long.
func TestKeyRotation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		maker := newLinkMaker()
		time.Sleep(keyLifetime - time.Second)
		before, _ := maker.seal(linktoken.Request{Method: "GET", Target: "/a"})
		time.Sleep(2 * time.Second)
		if _, err := maker.seal(linktoken.Request{Method: "GET", Target: "/b"}); err != nil {
			t.Fatal(err)
		}
		if maker.number != 2 {
			t.Errorf("there were %d keys, want 2", maker.number)
		}
		if _, err := maker.open("GET", before); err != nil {
			t.Errorf("a link from before the rotation: %v", err)
		}
	})
}

func TestLongLinks(t *testing.T) {
	maker := newLinkMaker()
	if _, err := maker.seal(linktoken.Request{Method: "GET", Target: "/a", Header: http.Header{"Cookie": {strings.Repeat("c", 8<<10)}}}); err != linktoken.ErrTooLong {
		t.Errorf("with a cookie of 8 KiB: %v", err)
	}
}

func FuzzOpen(f *testing.F) {
	maker := newLinkMaker()
	target, _ := maker.seal(linktoken.Request{Method: "GET", Target: "/a?b=c"})
	f.Add(target)
	f.Add("/?stead-token=AA")
	f.Fuzz(func(t *testing.T, other string) {
		if got, err := maker.open("GET", other); err == nil && got.Target != "/a?b=c" {
			t.Errorf("%q opens %+v", other, got)
		}
	})
}
