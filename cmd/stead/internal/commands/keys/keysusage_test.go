package keys

import (
	"strings"
	"testing"
)

func TestKeysStayText(t *testing.T) {
	for want, keys := range map[bool]string{true: "007 1e5 -1 .5 %3D1 2027-01 TRUE mar1 Sept-2", false: "acme e5 marble may trueman a%40b.c"} {
		for key := range strings.FieldsSeq(keys) {
			if notText.MatchString(key) != want {
				t.Errorf("%s gets an apostrophe: %t", key, !want)
			}
		}
	}
}
