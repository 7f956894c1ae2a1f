package tenants

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
)

func TestLimitsAreNotDroppedForRoom(t *testing.T) {
	f := func(count, length int) {
		var limits Limits
		for i := range count {
			limits.Keys = append(limits.Keys, LimitedKey{Key: fmt.Sprintf("%0*d", length, i), Suspended: 1})
		}
		if problem := limits.put(LimitedKey{Key: strings.Repeat("x", length), Suspended: 1}); problem == nil || len(limits.Keys) != count {
			t.Errorf("%d keys of %d bytes: %v, and %d are left", count, length, problem, len(limits.Keys))
		}
		if problem := limits.put(LimitedKey{Key: limits.Keys[0].Key, Suspended: 2}); problem != nil {
			t.Errorf("a change needs no room: %v", problem)
		}
	}
	f(api.LimitedKeysMax, 5)
	f(api.LimitedKeyBytesMax/api.KeyLengthMax, api.KeyLengthMax)
}
