package daemon

import (
	"fmt"

	"github.com/dustin/go-humanize"
	"github.com/spf13/pflag"

	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/nodesvc"
)

// archiveHoldMin is the least --archive-hold. A smaller one is probably a size without its unit.
const archiveHoldMin = 1 << 10

// nodeArchiveFlags are the flags with which a node takes part in the archive.
type nodeArchiveFlags struct {
	secrets cli.ArchiveSecrets
	hold    string
}

func (f *nodeArchiveFlags) add(flags *pflag.FlagSet) {
	f.secrets.Add(flags)
	flags.StringVar(&f.hold, "archive-hold", fmt.Sprintf("%dGiB", nodesvc.ArchiveHoldDefault/humanize.GiByte),
		"`size` of the changes that the node keeps while the bucket lacks them; beyond that, the archive gets a gap")
}

// read returns the configuration in the flags, after a check of the files.
func (f *nodeArchiveFlags) read() (config nodesvc.ArchiveConfig, err error) {
	bucket := f.secrets.Bucket
	config = nodesvc.ArchiveConfig{KeyFile: f.secrets.KeyFile, CredentialsFile: bucket.CredentialsFile, UsesMetadata: bucket.UsesMetadata}
	if config.Hold, err = humanize.ParseBytes(f.hold); err != nil || config.Hold < archiveHoldMin || config.Hold > 1<<60 {
		return config, exit.Usage("--archive-hold %q is no size such as 4GiB, of at least 1KiB", f.hold)
	}
	if config.KeyFile == "" && (config.CredentialsFile != "" || config.UsesMetadata) {
		return config, exit.Usage("credentials for the archive's bucket need --archive-key-file")
	}
	if err := bucket.CheckCredentials(); err != nil {
		return config, exit.AsUsage(err)
	}
	return config, nil
}
