// Package docs gives `stead setup` the systemd units of the manual, so that there is one copy of them.
package docs

import "embed"

// Units has the units and their drop-ins, below systemd/.
//
//go:embed systemd/*.service systemd/*.service.d
var Units embed.FS
