//go:build bench && linux

package bench

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/cookiejar"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

// The systems of TestBesideNginx.
const (
	systemStead      = "stead"
	systemRelease    = "release"
	systemNginx      = "nginx"
	systemLitestream = "nginx, Litestream"
)

// startAll starts each system that the program can have. The programs of all tenants are awake then.
func (p besideProgram) startAll(t *testing.T, tenants int) []system {
	all := []system{p.behindStead(t, systemStead, cluster.Binary(t), tenants)}
	if *besideRelease != "" {
		all = append(all, p.behindStead(t, systemRelease, binaryOfBuild(t, *besideRelease), tenants))
	}
	plain, _ := p.behindNginx(t, systemNginx, tenants)
	all = append(all, plain)
	if len(p.databases) == 0 {
		return all
	}
	litestream, err := findTool("litestream", "take it from conda-forge")
	if err != nil {
		fmt.Fprintf(os.Stderr, "skipped: %v\n", err)
		return all
	}
	copied, databases := p.behindNginx(t, systemLitestream, tenants)
	copied.processes = append(copied.processes, startLitestream(t, litestream, databases))
	return append(all, copied)
}

func (p besideProgram) behindStead(t *testing.T, name, binary string, tenants int) system {
	c := cluster.Start(t, cluster.Options{RealTimers: true, Members: 1, Proxies: 1, State: api.StateManaged, Replicas: 2, Binary: binary,
		ControlArgs: []string{"--keys", "host:{key}" + sizingDomain, "--plan-delay", "1s"}})
	flags := []string{"--idle", "1h", "--awake-max", fmt.Sprint(tenants), "--template", p.template}
	nodes := startArchivedNodes(t, c, binary, 2, slices.Concat(flags, p.flags, []string{"--"}, p.command))
	s := p.systemAt(t, name, c.ProxyAddrs[0], tenants, slices.Concat(c.Members, c.Proxies, nodes))
	time.Sleep(besideRest)
	runStead(t, c, binary, "slots", "check") // otherwise the audits of the new tenants would count as idle work
	return s
}

// behindNginx also returns the paths of all databases.
func (p besideProgram) behindNginx(t *testing.T, name string, tenants int) (_ system, databases []string) {
	var processes []*cluster.Process
	var upstreams string
	for tenant := range tenants {
		dir, address := t.TempDir(), cluster.FreeAddress(t)
		processes = append(processes, p.runAlone(t, address, dir))
		upstreams += nginxUpstream(hostOfTenant(tenant), "server "+address+";")
		for _, database := range p.databases {
			databases = append(databases, filepath.Join(dir, database))
		}
	}
	nginx, address, err := runNginx(t, upstreams, "$host")
	if err != nil {
		t.Skip(err)
	}
	awaitListener(t, address)
	return p.systemAt(t, name, address, tenants, append(processes, nginx)), databases
}

// runAlone starts the program as a sidecar does.
func (p besideProgram) runAlone(t *testing.T, address, dir string) *cluster.Process {
	if err := os.CopyFS(dir, os.DirFS(p.template)); err != nil {
		t.Fatal(err)
	}
	_, port, _ := net.SplitHostPort(address) // the address is valid
	placeholders := strings.NewReplacer("{port}", port, "{data}", dir)
	args := []string{"DATA=" + dir}
	for _, word := range p.command {
		args = append(args, placeholders.Replace(word))
	}
	process := cluster.RunIn(t, dir, filepath.Base(p.command[0]), "env", args...)
	awaitListener(t, address)
	return process
}

func awaitListener(t *testing.T, address string) {
	wait.For(t, "a listener at "+address, func() bool {
		connection, err := net.Dial("tcp", address)
		return err == nil && connection.Close() == nil
	})
}

// systemAt visits each tenant once, and returns the system whose proxy has the address.
func (p besideProgram) systemAt(t *testing.T, name, address string, tenants int, processes []*cluster.Process) system {
	fmt.Printf("%s: starting %d tenants\n", name, tenants)
	client := newBrowser(t, address)
	operation := func(send func(visitor) error) func(int) error {
		return func(tenant int) error {
			if err := send(visitor{client, hostOfTenant(tenant)}); err != nil {
				return fmt.Errorf("%s, %s: %w", name, hostOfTenant(tenant), err)
			}
			return nil
		}
	}
	for tenant := range tenants {
		for _, send := range []func(visitor) error{p.create, p.write, p.read} {
			if err := operation(send)(tenant); err != nil {
				t.Fatal(err)
			}
		}
	}
	return system{name: name, processes: processes, operations: []func(int) error{operation(p.read), operation(p.write)}}
}

func hostOfTenant(number int) string { return tenantKey(number) + sizingDomain }

// newBrowser returns a client that keeps cookies, and finds all hosts at one address.
func newBrowser(t *testing.T, address string) *http.Client {
	connections := &http.Transport{
		MaxIdleConnsPerHost: peersClientsMax,
		DisableCompression:  true,
		DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, address)
		},
	}
	t.Cleanup(connections.CloseIdleConnections)
	cookies, _ := cookiejar.New(nil) // never fails
	return &http.Client{Transport: connections, Jar: cookies, Timeout: cluster.Timeout, CheckRedirect: transport.NoRedirect}
}

// visitor sends requests to one tenant, and checks the responses.
type visitor struct {
	client *http.Client
	host   string
}

func (v visitor) get(path, wantText string) error {
	response, err := v.client.Get("http://" + v.host + path)
	if err != nil {
		return err
	}
	return checkResponse(response, http.StatusOK, wantText)
}

func (v visitor) post(path, contentType, body string, wantStatus int) error {
	response, err := v.client.Post("http://"+v.host+path, contentType, strings.NewReader(body))
	if err != nil {
		return err
	}
	return checkResponse(response, wantStatus, "")
}

func checkResponse(response *http.Response, wantStatus int, wantText string) error {
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return err
	}
	if response.StatusCode != wantStatus || !strings.Contains(string(body), wantText) {
		return fmt.Errorf("unexpected response: %s %.500s", response.Status, body)
	}
	return nil
}
