package servers

import (
	"net/netip"

	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/dataplane"
)

// parseFloating parses the values of --vip.
func parseFloating(texts []string) (addresses []netip.Prefix, err error) {
	for _, text := range texts {
		address, err := netip.ParsePrefix(text)
		if err != nil {
			return nil, exit.Usage("--vip %q is not an address with the prefix length of its subnet, such as 10.0.0.100/24", text)
		}
		if err := dataplane.CheckFloatingAddress(address); err != nil {
			return nil, exit.Usage("--vip: %v", err)
		}
		addresses = append(addresses, address)
	}
	return addresses, nil
}
