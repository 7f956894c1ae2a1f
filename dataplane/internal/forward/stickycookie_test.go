package forward

import (
	"testing"
	"time"
)

func TestStickyCookieAttributes(t *testing.T) {
	t.Parallel()
	f := func(edit func(*StickyCookie), want, wantSecure string) {
		t.Helper()
		config := NewStickyCookie()
		edit(&config)
		if err := config.Validate(); err != nil {
			t.Errorf("%+v: %v", config, err)
		}
		policy := newStickyPolicy(config)
		for secure, want := range map[bool]string{false: want, true: wantSecure} {
			got := string(policy.appendCookie(nil, []byte("k"), secure))
			if want = "Set-Cookie: " + want + "\r\n" + cacheControl; got != want {
				t.Errorf("%+v: got %q, want %q", config, got, want)
			}
		}
	}
	both := func(edit func(*StickyCookie), want string) {
		t.Helper()
		f(edit, want, want)
	}
	f(func(*StickyCookie) {}, "stead-key=k; Path=/; HttpOnly; SameSite=Lax", "stead-key=k; Path=/; HttpOnly; SameSite=Lax; Secure")
	f(func(c *StickyCookie) { c.SameSite, c.MaxAge, c.Domain = SameSiteStrict, time.Hour, "example.com" },
		"stead-key=k; Path=/; Domain=example.com; Max-Age=3600; HttpOnly; SameSite=Strict",
		"stead-key=k; Path=/; Domain=example.com; Max-Age=3600; HttpOnly; SameSite=Strict; Secure")
	both(func(c *StickyCookie) { c.Secure = SecureNever }, "stead-key=k; Path=/; HttpOnly; SameSite=Lax")
	both(func(c *StickyCookie) { c.Secure = SecureAlways }, "stead-key=k; Path=/; HttpOnly; SameSite=Lax; Secure")
	both(func(c *StickyCookie) { c.SameSite = SameSiteNone }, "stead-key=k; Path=/; HttpOnly; SameSite=None; Secure")
	both(func(c *StickyCookie) { c.Name = "__Host-key" }, "__Host-key=k; Path=/; HttpOnly; SameSite=Lax; Secure")
	both(func(c *StickyCookie) { c.Name, c.Domain = "__secure-key", ".a.example" }, "__secure-key=k; Path=/; Domain=.a.example; HttpOnly; SameSite=Lax; Secure")
}

// TestStickyKeyAllocatesNothing checks that generating a key and its cookie allocates nothing.
func TestStickyKeyAllocatesNothing(t *testing.T) {
	var key stickyKey
	policy := newStickyPolicy(NewStickyCookie())
	out := make([]byte, 0, 512)
	n := testing.AllocsPerRun(100, func() {
		key.generate()
		out = policy.appendCookie(out[:0], key.key, true)
	})
	if n != 0 {
		t.Errorf("%v allocations", n)
	}
}
