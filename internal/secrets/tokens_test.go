package secrets

import (
	"testing"

	"github.com/stead-io/stead/internal/tokens"
)

func TestFindsTokens(t *testing.T) {
	if what := NewFinder().In("STEAD_TOKEN=" + tokens.Secret(make([]byte, Size))); what != "a token of a cluster" {
		t.Errorf("a token is %q", what)
	}
	if what := NewFinder().In("a token begins with " + tokens.SecretPrefix); what != "" {
		t.Errorf("the prefix alone is %q", what)
	}
}
