package setup

import (
	"context"
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/setup/spec"
)

// UserVariable names the user as whom ssh logs in, in place of the users in stead.toml.
const UserVariable = "STEAD_SSH_USER"

// userPattern matches the users that stead.toml can have.
var userPattern = regexp.MustCompile(`^\w[\w.@-]{0,63}$`)

// LogInAs sets the user for all machines; "" stands for the users in the file. No record has it, so it changes nothing for colleagues.
func (d *Directory) LogInAs(user string) error {
	if user != "" && !userPattern.MatchString(user) {
		return fmt.Errorf("%s: %q is not a user's name of at most 64 characters", UserVariable, api.Truncate(user))
	}
	d.user = user
	return nil
}

// withOwnLogin returns a machine with the user of LogInAs.
func (d *Directory) withOwnLogin(m spec.Machine) spec.Machine {
	if d.user != "" {
		shared, _, _ := m.Login()
		m.SSH = d.user + "@" + strings.TrimPrefix(m.SSH, "ssh://")[len(shared):]
	}
	return m
}

// HostOf returns the host name for which a login stands in the user's ssh configuration, or "". It contacts no machine.
func HostOf(ctx context.Context, m spec.Machine) string { return readSSHConfig(ctx, m)["hostname"] }

// sshConfig has the user's settings for one machine, by their names in lower case.
type sshConfig map[string]string

// readSSHConfig leaves it to the login to report a mistake in the configuration.
func readSSHConfig(ctx context.Context, m spec.Machine) sshConfig {
	// With BatchMode, Debian's ssh shows a ServerAliveInterval that the user has not set.
	output, _ := exec.CommandContext(ctx, "ssh", sshArguments(m, "-G", "-o", "BatchMode=no")...).Output()
	config := sshConfig{}
	for line := range strings.Lines(string(output)) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		config[name] = value
	}
	return config
}

func (c sshConfig) has(name string) bool {
	return !slices.Contains([]string{"", "none", "no"}, c[name])
}

func (c sshConfig) hasProxy() bool { return c.has("proxyjump") || c.has("proxycommand") }

// defaults returns options for what the user has left open. Options on the command line would win over the user's files.
func (c sshConfig) defaults() (options []string) {
	switch {
	case c.has("connecttimeout"):
	case c.hasProxy(): // its wait for a second factor counts too, for which sshd allows two minutes
		options = append(options, "-o", "ConnectTimeout=150")
	default:
		options = append(options, "-o", "ConnectTimeout=8")
	}
	// Three intervals also limit the wait for a second factor, for which sshd allows two minutes.
	if c["serveraliveinterval"] == "0" {
		options = append(options, "-o", "ServerAliveInterval=40")
	}
	// A master that does not persist would end with this command, and so would the sessions of other terminals.
	if c.has("controlpath") && !c.has("controlpersist") {
		options = append(options, "-o", "ControlMaster=no")
	}
	return options
}
