package spec

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/stead-io/stead/api"
)

var (
	// namePattern matches names that are valid for members, nodes, proxies, files and units.
	namePattern = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9_-]{0,31}$`)
	// loginPattern matches users, hosts and aliases that ssh cannot take for an option.
	loginPattern = regexp.MustCompile(`^(\w[\w.@-]{0,63}@)?[\w:][\w.:-]{0,252}$`)
)

// Machine runs a node, a proxy and perhaps a member, which all have its name.
type Machine struct {
	Name    string `json:"name"`
	SSH     string `json:"ssh"`     // [USER@]HOST[:PORT]
	Address string `json:"address"` // at which the other machines reach it, without a port
	Zone    string `json:"-"`
}

// Login splits SSH. The user ends with @; user and port may be empty.
func (m Machine) Login() (user, host, port string) {
	login := strings.TrimPrefix(m.SSH, "ssh://")
	at := strings.LastIndexByte(login, '@') + 1
	user, host = login[:at], login[at:]
	if name, port, err := net.SplitHostPort(host); err == nil {
		return user, name, port
	}
	return user, strings.Trim(host, "[]"), ""
}

// At returns the address of a port.
func (m Machine) At(port int) string { return net.JoinHostPort(m.Address, strconv.Itoa(port)) }

// HasPrivateAddress reports whether the address is an IP address of a private network.
func (m Machine) HasPrivateAddress() bool {
	ip, err := netip.ParseAddr(m.Address)
	return err == nil && (ip.IsPrivate() || netip.MustParsePrefix("100.64.0.0/10").Contains(ip)) // VPNs use the second range
}

// Validate returns an error unless the machine's words are safe in commands and files.
func (m Machine) Validate() error {
	user, host, port := m.Login()
	number, err := strconv.ParseUint(cmp.Or(port, "22"), 10, 16)
	switch {
	case !namePattern.MatchString(m.Name):
		return fmt.Errorf("the name %q is not 1 to 32 letters, digits, - and _", api.Truncate(m.Name))
	case !loginPattern.MatchString(user+host) || err != nil || number == 0:
		return fmt.Errorf("%s: %q is not [USER@]HOST[:PORT]; put options for ssh into ~/.ssh/config", m.Name, api.Truncate(m.SSH))
	case !loginPattern.MatchString(m.Address) || api.ValidateAddress(m.At(1)) != nil:
		return fmt.Errorf("%s: the address %q is no IP address or host name without a port", m.Name, api.Truncate(m.Address))
	}
	return checkText(m.Zone)
}

// Add adds a machine. By default, its address is the host of its login.
func (s *Spec) Add(m Machine) error {
	m.SSH = strings.TrimSpace(m.SSH)
	_, host, _ := m.Login()
	m.Address = strings.ToLower(cmp.Or(strings.Trim(m.Address, "[] "), host))
	if ip, err := netip.ParseAddr(m.Address); err == nil {
		m.Address = ip.String()
	}
	if err := m.Validate(); err != nil {
		return err
	}
	for _, other := range s.Machines {
		if other.Address == m.Address || other.SSH == m.SSH || strings.EqualFold(other.Name, m.Name) {
			return fmt.Errorf("%s has the same name, login or address as %s", m.Name, other.Name)
		}
	}
	if len(s.Machines) == MachinesMax {
		return fmt.Errorf("stead setup manages at most %d machines", MachinesMax)
	}
	s.Machines = append(s.Machines, m)
	return nil
}

// Includes reports whether one of the machines has a name.
func Includes(machines []Machine, name string) bool {
	return slices.ContainsFunc(machines, func(m Machine) bool { return m.Name == name })
}
