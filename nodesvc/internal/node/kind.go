package node

import (
	"cmp"

	"github.com/stead-io/stead/api"
)

// kind returns the kind of service that the node runs.
func (c Config) kind() api.Kind { return cmp.Or(c.Kind, api.KindGo) }

// withKind adds the node's kind to its registration, unless the entries of Meta leave no room for it.
func (c Config) withKind(registration api.Registration) api.Registration {
	if len(c.Meta) >= api.MetaEntriesMax {
		return registration
	}
	return registration.WithKind(c.kind())
}

// recordKind is called after each registration. The node also works without the record, for example on a full disk.
func (n *Node) recordKind() {
	if err := n.dir.RecordKind(n.config.kind(), n.config.Meta[api.MetaIsolation]); err != nil {
		n.logger.Warn("cannot record the kind of service in the data directory", "error", err)
	}
}
