package upstream

import "testing"

func TestShares(t *testing.T) {
	whole := NewBudget(1000)
	a, b, c := whole.Share(), whole.Share(), whole.Share()
	f := func(share *Budget, wantLeft int) {
		t.Helper()
		if share.Reserve(wantLeft+1) || !share.Reserve(wantLeft) {
			t.Fatalf("%d bytes are left, want %d", share.Left(), wantLeft)
		}
	}
	f(a, 1000)
	a.Release(1000)
	whole.SetShared(true)
	f(a, 800)
	f(b, 160)
	f(a, 0)
	f(c, 32)
	a.Release(800)
	if whole.Reserved() != 192 {
		t.Errorf("%d bytes are reserved", whole.Reserved())
	}
}
