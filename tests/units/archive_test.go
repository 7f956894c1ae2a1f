//go:build e2e && linux

package units

import (
	"os"
	"strings"
	"testing"
)

// giveArchiveSecrets installs the archive's files as the docs say, for all instances of a unit such as stead-node@.
func giveArchiveSecrets(t *testing.T, unit string) {
	run(t, "stead", "archive", "keygen", "/etc/stead/archive.key")
	if err := os.WriteFile("/etc/stead/archive.credentials", []byte("AWS_ACCESS_KEY_ID=a\nAWS_SECRET_ACCESS_KEY=b\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	run(t, "install", "-D", "-m", "644", "/tmp/systemd/archive.conf", "-t", "/etc/systemd/system/"+unit+".service.d")
}

// checkArchiveSecrets checks that a running node was told of both files. It would not have started without reading them.
func checkArchiveSecrets(t *testing.T, unit string) {
	environment, err := os.ReadFile("/proc/" + property(t, unit, "MainPID") + "/environ")
	for _, name := range []string{"STEAD_ARCHIVE_KEY_FILE", "STEAD_ARCHIVE_CREDENTIALS_FILE"} {
		if !strings.Contains(string(environment), name+"=/run/credentials/"+unit) {
			t.Errorf("%s lacks %s: %v", unit, name, err)
		}
	}
}
