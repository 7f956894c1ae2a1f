package dev

import (
	"encoding/csv"
	"fmt"
	"net"
	"path/filepath"
	"strings"
)

// role is the kind of a process. Processes stop in the reverse order of these.
type role string

const (
	roleControl role = "control"
	roleNode    role = "node"
	roleProxy   role = "proxy"
)

// Ports of the first process of each role. The ports of the next members and proxies are portStep higher.
const (
	portControl = 7400
	portRaft    = 7401
	portDNS     = 7453
	portNode    = 7500
	portService = 8001
	portProxy   = 8080
	portAdmin   = 8081
	portStep    = 10
)

// proxyHosts is the last byte of the first proxy's address. If the loopback interface allows it, each proxy has its own address and all
// have the same port, so that clients can find them with DNS.
const proxyHosts = 11

// processSpec describes a process to start.
type processSpec struct {
	role    role
	id      string
	address string   // host:port for clients
	admin   string   // host:port of a proxy's admin port, or of a member's Raft port
	dns     string   // host:port of a member's DNS
	service string   // host:port of the service behind a node's sidecar
	data    string   // directory of that service
	command []string // of a node on the Go SDK; nil: the process is stead with args
	args    []string
	env     []string
}

// port returns the port of a node's service.
func (s processSpec) port() string {
	_, port, _ := net.SplitHostPort(s.service)
	return port
}

// plan returns all processes of the cluster, with their ports and command lines.
func plan(config Config, ports *ports) ([]processSpec, error) {
	specs, err := layOut(config, ports)
	if err != nil {
		return nil, err
	}
	var controls []string
	for _, s := range specs {
		if s.role == roleControl {
			controls = append(controls, s.address)
		}
	}
	members := strings.Join(controls, ",")
	for i := range specs {
		specs[i].args = arguments(config, specs[i], members)
		if specs[i].role == roleNode && config.Program != nil {
			specs[i] = specs[i].asProgram(config.Program)
		}
	}
	return specs, nil
}

func layOut(config Config, ports *ports) (specs []processSpec, err error) {
	pick := func(preferred int) (address string) {
		if err == nil {
			address, err = ports.pick(preferred)
		}
		return address
	}
	for i := range config.Members {
		made := processSpec{role: roleControl, id: fmt.Sprintf("c%d", i+1), address: pick(portControl + i*portStep), admin: pick(portRaft + i*portStep)}
		if err == nil {
			made.dns, err = ports.pickBoth(portDNS + i*portStep)
		}
		specs = append(specs, made)
	}
	for i := range config.Nodes {
		made := processSpec{role: roleNode, id: fmt.Sprintf("n%d", i+1), address: pick(portNode + i)}
		if config.Service.exists() && config.Service.PerKey == nil {
			made.service, made.data = pick(portService+i), filepath.Join(config.DataDir, made.id+"-data")
			made.env = config.Service.environment(made)
		}
		specs = append(specs, made)
	}
	common := commonAddresses(config, ports)
	for i := range config.Proxies {
		made := processSpec{role: roleProxy, id: fmt.Sprintf("p%d", i+1)}
		if made.address = common[i]; made.address == "" {
			made.address = pick(portProxy + i*portStep)
		}
		made.admin = pick(portAdmin + i*portStep)
		specs = append(specs, made)
	}
	return specs, err
}

// commonAddresses returns different addresses with the same port for the proxies. The addresses are empty if they are not available:
// macOS has only 127.0.0.1.
func commonAddresses(config Config, ports *ports) []string {
	proxies := config.Proxies
	hosts := make([]string, proxies)
	for i := range hosts {
		hosts[i] = fmt.Sprintf("127.0.0.%d", proxyHosts+i)
	}
	if proxies > 0 && strings.Contains(strings.Join(config.Keys, " "), ".localhost") {
		hosts[0] = loopback // where these names lead
	}
	if addresses, err := ports.pickCommon(hosts, portProxy); err == nil {
		return addresses
	}
	return make([]string, proxies)
}

// arguments returns the command line of a process.
func arguments(config Config, s processSpec, members string) []string {
	common := []string{"--data-dir", filepath.Join(config.DataDir, s.id), "--log-level", config.LogLevel}
	var args []string
	switch s.role {
	case roleControl:
		args = []string{"control", "--name", s.id, "--listen", s.address, "--raft-listen", s.admin, "--dns-listen", s.dns,
			"--join", members, "--expect", fmt.Sprint(config.Members),
			"--state", string(config.State)}
		if config.Replicas != 0 {
			args = append(args, "--replicas", fmt.Sprint(config.Replicas))
		}
		if config.Cache {
			args = append(args, "--cache")
		}
		if config.Sessions != "" {
			args = append(args, "--sessions", string(config.Sessions))
		}
		if len(config.Keys) > 0 {
			args = append(args, "--keys", commaSeparated(config.Keys))
		}
		if config.Slots != 0 {
			args = append(args, "--slots", fmt.Sprint(config.Slots))
		}
		if config.Groups != 0 {
			args = append(args, "--groups", fmt.Sprint(config.Groups))
		}
		if config.NoKey != "" {
			args = append(args, "--no-key", string(config.NoKey))
		}
	case roleNode:
		args = []string{"--id", s.id, "--listen", s.address, "--public-listen", "127.0.0.1:0", "--control", members}
		if config.keyFile != "" {
			args = append(args, "--archive-key-file", config.keyFile)
		}
		if config.Service.exists() {
			return config.Service.arguments(s, append(args, common...))
		}
		args = append([]string{"node"}, args...)
	case roleProxy:
		args = []string{"proxy", "--id", s.id, "--listen", s.address, "--admin-listen", s.admin, "--control", members, "--error-pages", "builtin"}
	}
	return append(args, common...)
}

// commaSeparated returns the value of a flag for a list.
func commaSeparated(list []string) string {
	var text strings.Builder
	lines := csv.NewWriter(&text)
	_ = lines.Write(list) // a strings.Builder returns no errors
	lines.Flush()
	return strings.TrimSuffix(text.String(), "\n")
}
