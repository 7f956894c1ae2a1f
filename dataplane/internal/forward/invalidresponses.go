package forward

import (
	"errors"

	"github.com/stead-io/stead/internal/http/wire"
)

// recordInvalidResponse reports whether an error means that the node's response is invalid, and not for example that the
// connection broke. It then keeps the reason for the access log and logs it.
func (d *delivery) recordInvalidResponse(err error) bool {
	var syntax wire.SyntaxError
	if !errors.As(err, &syntax) {
		return false
	}
	d.response.fault = string(syntax)
	d.handler.Health.LogInvalidResponse(d.route.node.ID, d.response.fault)
	return true
}
