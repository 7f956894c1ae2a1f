package api

import (
	"strings"
	"testing"
	"time"
)

func TestRepeatedNames(t *testing.T) {
	f := func(body, want string) {
		t.Helper()
		problem := DecodeStrict([]byte(body), new(any))
		if (problem == nil) != (want == "") || problem != nil && (problem.Field != want || problem.Detail != "it is given more than once") {
			t.Errorf("%s: got %v, want the field %q", body, problem, want)
		}
	}
	f(`{"a":1,"b":{"a":2},"c":[{"a":1},{"a":2}],"d":"a"}`, "")
	f(`["a","a",["a"],{"a":"a"}]`, "")
	f(`"a"`, "")
	f(`{"a":1,"a":1}`, "a")
	f(`{"a":{},"b":[],"a":1}`, "a")
	f(`{"a":{"b":1,"c":[1,{}],"b":2}}`, "b")
	f(`{"a":[{"b":1},{"c":1,"\u0063":2}]}`, "c")
}

type decoded struct {
	Name  string `json:"full_name"`
	Count uint8
	Inner *struct{ Wait Duration }
}

func TestDecodeAccepts(t *testing.T) {
	f := func(decode func([]byte, any) *Problem, body, want string) {
		t.Helper()
		target := decoded{Name: "before"}
		if problem := decode([]byte(body), &target); problem != nil || target.Name != want {
			t.Errorf("%s: got %q, %v", body, target.Name, problem)
		}
	}
	f(DecodeStrict, " \n", "before")
	f(DecodeStrict, `null`, "before")
	f(DecodeStrict, `{"full_name":null,"count":null,"inner":null} `, "before")
	f(DecodeStrict, `{"full_name":"a","FULL_NAME":"b"}`, "b")
	f(DecodeStrict, "{\"full_name\":\"caf\xe9\"}", "caf\uFFFD")
	f(DecodeLenient, `{"full_name":"a","full_name":"b","fullname":"c"}`, "b")
}

func TestDecodeRefuses(t *testing.T) {
	f := func(body, field, want string) {
		t.Helper()
		problem := DecodeStrict([]byte(body), new(decoded))
		if problem == nil || problem.Code != CodeInvalid || problem.Field != field || !strings.Contains(problem.Detail, want) {
			t.Errorf("%s: got %v, want %q in the field %q", body, problem, want, field)
		}
	}
	f(`{"fullname":"a"}`, "fullname", "no such field")
	f(`{"count":true}`, "count", "a JSON bool does not fit")
	f(`{"count":300}`, "count", "a JSON number 300 does not fit")
	f(`{"inner":{"wait":5}}`, "inner.wait", "not a duration")
	f(`[]`, "", "a JSON array does not fit")
	f(`{"count":1`, "", "incomplete")
	f(`{"count":x}`, "", "at byte 10")
	f(`{} {}`, "", "more data")
	f(`{}]`, "", "more data")
}

func TestMalformedTimes(t *testing.T) {
	f := func(text, want string) {
		t.Helper()
		var target struct{ At time.Time }
		if problem := DecodeStrict([]byte(`{"at":`+text+`}`), &target); problem == nil || problem.Field != "at" || !strings.Contains(problem.Detail, want) {
			t.Errorf("%s: got %v", text, problem)
		}
	}
	f(`"2030-01-31T08:00:00"`, `"2030-01-31T08:00:00" is not a time such as 2030-01-31T08:00:00Z`)
	f(`"2027-02-29T08:00:00Z"`, "day out of range")
	f(`1893456000`, `a time is a text such as "2030-01-31T08:00:00Z"`)
}
