package client

import (
	"net/http"
	"testing"

	"github.com/stead-io/stead/api/ring"
	cases "github.com/stead-io/stead/internal/testkit/delivery"
)

func TestDeliveryCases(t *testing.T) {
	t.Parallel()
	cases.Run(t, func(t *testing.T, view *ring.View) http.RoundTripper { return transportBy(t, member(full(view), nil)) })
}
