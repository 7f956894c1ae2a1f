package plan

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/nodesync/decide"
	"github.com/stead-io/stead/cmd/stead/internal/setup/spec"
)

// Ports of a machine.
const (
	PortControl    = 7400
	portRaft       = 7401
	PortNode       = 7500 // of the first service
	portProxyAdmin = 8081
)

// Paths on a machine.
const (
	TLSDir         = "/etc/stead/tls"
	privateDir     = "/etc/stead/private" // hidden from the node
	copiesDir      = "/etc/stead/copies"  // of files that the settings of nodes name
	RootDir        = "/etc/stead/root"    // only root reads it
	RecordPath     = RootDir + "/applied.json"
	CAPath         = TLSDir + "/ca.pem"
	SealKeyPath    = privateDir + "/seal.key"
	ArchiveKeyPath = "/etc/stead/archive.key"
	IdentityPath   = "/etc/stead/setup/machine"
	foundingPath   = "/etc/stead/founding.env"
	VariablesPath  = "/etc/stead/service.env"
	proxyConfPath  = "/etc/stead/proxy.conf"
)

// BinaryPath is the PATH in which a machine has stead.
const BinaryPath = "/usr/local/bin:/usr/bin"

const (
	controlUnit = "stead-control"
	proxyUnit   = "stead-proxy"
	notice      = "# From stead.toml: stead setup apply overwrites this file.\n"
)

// Settings of the cluster, which members read only when they found it.
var (
	fixedSettings    = []string{"service", "state", "slots", "groups"}
	changingSettings = []string{"keys", "no-key", "replicas", "min-in-sync", "on-last-copy", "cache", "sessions"}
)

// Effect says what a process needs after its file has changed.
type Effect string

// Effects. machine.sh has the same words.
const (
	atOnce  Effect = ""        // the process reads the file again by itself, or no longer needs it
	replace Effect = "replace" // SIGUSR2
	restart Effect = "restart"
)

// File is a file on a machine. Only root and Stead's processes can read those below /etc/stead.
type File struct {
	Path    string
	Content string
	Effect  Effect
}

// Layout decides the files of the machines: those of the cluster and its first service, or those of an added service.
type Layout struct {
	*spec.Spec
	CA, SealKey, ArchiveKey string
	Variables               string            // an EnvironmentFile for the service
	Copies                  map[string]string // the contents of files that settings name, by these settings' values
	Certificates            map[string][]File // new ones with their keys, by machine
	Archive                 api.ArchiveEnable // the section of that name
	ArchiveKeyIDs           []string
	Servers                 []decide.Server // the static nodes
	Layouts                 []*Layout       // of the added services
}

// Files returns all files of a machine in a cluster with these members, and the units that it runs.
func (l *Layout) Files(m spec.Machine, members []spec.Machine) (files []File, units []string) {
	files = slices.Concat(l.identityFiles(m), l.proxyFiles(m, members))
	if spec.Includes(members, m.Name) {
		files, units = slices.Concat(files, l.Certificates[m.Name], l.memberFiles(m, members)), []string{controlUnit}
	} else {
		files = append(files, withoutMember(l.Certificates[m.Name])...)
	}
	if rules := l.filterRules(func(service *Layout) bool { return service.runsOn(m.Name) }); rules != "" {
		files, units = append(files, filterFiles(rules)...), append(units, portsUnit)
	}
	for _, service := range l.WithAdded() {
		if !service.runsOn(m.Name) {
			continue
		}
		node := service.Sections[spec.Node]
		defaults := resolved{confines: !node.IsOn("own-network") || node.IsOn("more-ports")}
		files, units = append(files, service.nodeFiles(m, members, defaults)...), append(units, service.nodeUnit(m))
		if service.IsAdded() {
			files = append(files, service.Certificates[m.Name]...)
		}
	}
	return files, append(units, proxyUnit)
}

// identityFiles say that a machine belongs to this cluster.
func (l *Layout) identityFiles(m spec.Machine) []File {
	return []File{{CAPath, l.CA, atOnce}, {SealKeyPath, l.SealKey, atOnce}, {IdentityPath, identity(m) + "\n", atOnce}}
}

func identity(m spec.Machine) string { return m.Name + " at " + m.Address }

func (l *Layout) memberFiles(m spec.Machine, join []spec.Machine) []File {
	settings, files := l.section(spec.Control, restart)
	founding, settings := split(settings, slices.Concat(fixedSettings, changingSettings)...)
	if settings.Has("dns-listen") { // a member of 16ecb586 needs it also with TLS
		settings = with(settings, "insecure-dns", "true")
	}
	first, _ := environment(with(founding, "state", string(l.State()), "join", Addresses(join), "expect", strconv.Itoa(len(join))))
	variables, args := environment(with(settings, "name", m.Name, "listen", listen(m, PortControl), "advertise", m.At(PortControl),
		"raft-listen", listen(m, portRaft), "raft-advertise", m.At(portRaft), "tls-dir", TLSDir, "seal-key", SealKeyPath))
	unit := "EnvironmentFile=" + foundingPath + "\n" + execStart(controlUnit) + execWords(args) + "\n" + writable(settings.Get("snapshot-dir"))
	if settings.Has("dns-listen") {
		unit += "AmbientCapabilities=CAP_NET_BIND_SERVICE\nCapabilityBoundingSet=CAP_NET_BIND_SERVICE\n"
	}
	return append(files, File{foundingPath, notice + first, atOnce}, File{"/etc/stead/control.env", notice + variables, restart}, dropIn(controlUnit, unit),
		keysGroup(controlUnit, "member-"+m.Name, "intermediate-"+m.Name))
}

// proxyFiles has as much as possible in the configuration file: the proxy's successor reads that again, but inherits the variables.
func (l *Layout) proxyFiles(m spec.Machine, members []spec.Machine) []File {
	settings, files := l.section(spec.Proxy, replace)
	_, settings = split(settings, "listen", "https-listen", "admin-listen", APIHostSetting)
	listeners := l.listeners()
	_, port, _ := net.SplitHostPort(listeners.Get("listen"))
	listeners = slices.DeleteFunc(listeners, func(s spec.Setting) bool { return s.Values[0] == "" })
	hasHTTPS, hasCertificate := listeners.Has("https-listen"), settings.Has("client-tls-cert")
	if hasHTTPS || hasCertificate {
		settings = with(settings, "seal-key", SealKeyPath)
	}
	variables, _ := environment(with(listeners, "id", m.Name, "admin-listen", listen(m, l.adminPort(spec.Proxy)), "config", proxyConfPath, "tls-dir", TLSDir))
	settings = with(settings, "control", Addresses(members), "advertise", net.JoinHostPort(m.Address, port), "refuse-alarms", "true",
		"insecure-clients", strconv.FormatBool(hasHTTPS || !hasCertificate))
	if l.Sections[spec.Control].Has("dns-listen") {
		settings = with(settings, "drain-delay", "10s")
	}
	var unit string
	if settings.Has("vip") {
		_, unit, _ = strings.Cut(unitText(proxyUnit+".service.d/floating-addresses.conf"), "[Service]\n")
	}
	return append(files, File{proxyConfPath, notice + proxyConfiguration(settings), replace},
		File{"/etc/stead/proxy.env", notice + variables, restart}, dropIn(proxyUnit, unit), keysGroup(proxyUnit, "proxy-"+m.Name))
}

// listeners returns the proxies' addresses for clients.
func (l *Layout) listeners() spec.Section {
	listeners, _ := split(l.Sections[spec.Proxy], "listen", "https-listen")
	return with(listeners, "listen", ":80", "https-listen", ":443")
}

// section returns a section as the machines need it, and the copies of the files that it names.
func (l *Layout) section(name string, effect Effect) (settings spec.Section, files []File) {
	for _, setting := range l.Sections[name] {
		if setting.IsCopied {
			file := File{l.CopyPath(name, setting.Name), l.Copies[setting.Values[0]], effect}
			setting.Values, files = []string{file.Path}, append(files, file)
		}
		settings = append(settings, setting)
	}
	slices.SortFunc(settings, func(a, b spec.Setting) int { return cmp.Compare(a.Name, b.Name) }) // moving a line restarts nothing
	return settings, files
}

// adminPort returns that of the nodes or the proxies.
func (l *Layout) adminPort(section string) int {
	if port, err := strconv.Atoi(strings.TrimPrefix(l.Sections[section].Get("admin-listen"), ":")); err == nil {
		return port
	} else if section == spec.Node {
		return l.nodePort() + offsetAdmin
	}
	return portProxyAdmin
}

// with adds defaults, as pairs of name and value.
func with(settings spec.Section, pairs ...string) spec.Section {
	for pair := range slices.Chunk(pairs, 2) {
		settings = settings.WithDefault(pair[0], pair[1])
	}
	return settings
}

func split(settings spec.Section, names ...string) (named, others spec.Section) {
	for _, setting := range settings {
		if slices.Contains(names, setting.Name) {
			named = append(named, setting)
		} else {
			others = append(others, setting)
		}
	}
	return named, others
}

// listen keeps a port in the private network, if there is one. A public address may belong to a NAT, and a machine's own name often
// resolves to loopback, so processes cannot bind these.
func listen(m spec.Machine, port int) string {
	if m.HasPrivateAddress() {
		return m.At(port)
	}
	return fmt.Sprint(":", port)
}

// Addresses returns the value of --control for members on these machines.
func Addresses(members []spec.Machine) string {
	var addresses []string
	for _, m := range members {
		addresses = append(addresses, m.At(PortControl))
	}
	slices.Sort(addresses)
	return strings.Join(addresses, ",")
}
