package commalist

import "testing"

func TestTrim(t *testing.T) {
	f := func(list, want string) {
		t.Helper()
		if got := Trim(list); got != want {
			t.Errorf("%q: got %q, want %q", list, got, want)
		}
	}
	f("a,b", "a,b")
	f(" a, b ,\tc,\n  d,\u00a0e\r", "a,b,c,d,e")
	f("a b, c", "a b,c")
	f(`a, "b, c" , " d"`, `a,"b, c"," d"`)
	f("a, ,b,", "a,,b,")
	f("", "")
	f(" ", " ")
}
