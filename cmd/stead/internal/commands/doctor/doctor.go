// Package doctor has stead doctor and stead top, which show a cluster's health and its load.
package doctor

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
	"github.com/stead-io/stead/cmd/stead/internal/cli/scope"
	"github.com/stead-io/stead/internal/doctor"
)

// doctorReportsWait is several times what a new leader needs to collect the reports of nodes and proxies.
const doctorReportsWait = 10 * time.Second

// Command returns stead doctor. adapt may reword the advice of each finding.
func Command(adapt exit.AdaptAdvice) *cobra.Command {
	command := &cobra.Command{
		Use:   "doctor",
		Short: "Find problems of a cluster, and say what to do about them",
		Long: `Find problems of a cluster, and say what to do about them. The checks cover members, quorum, clocks, log,
versions, disks, ports, TLS, ring, nodes, proxies, traffic, files, archive, alarms, warnings and history. They send requests to
all processes from this machine, and change nothing; the leader commits an empty log entry, and a node writes and deletes
one object in the archive's bucket. They also work if a part of the control plane is down.

After an election, the doctor waits about 3 s for the new leader's reports. A subject whose facts are missing says "not
known". If --control names a tunnel or a balancer, a member that cannot be reached directly counts as up while the leader
hears from it. With -o json, the subject "warnings" has the name "alarms". docs/reference/doctor.md explains all findings.

The doctor checks all services, unless --service names one. With several, each finding about a service begins with its
name, and the table leaves out most of a service's subjects that are in order.

Exit codes: 0 no problem, 1 warnings, 2 requests fail or nothing can change.`,
		Args: cobra.NoArgs,
	}
	o := connection.AddFlags(command)
	o.List(command, nil, func(s *connection.Session, _ []string) error { return gatherAndCheck(o, s, adapt) })
	return command
}

// doctorReport is what `stead doctor -o json` prints.
type doctorReport struct {
	Level    doctor.Level     `json:"level"` // of the most severe finding
	Findings []doctor.Finding `json:"findings"`
}

func gatherAndCheck(o *connection.Flags, s *connection.Session, adapt exit.AdaptAdvice) error {
	o.Silent = nil // the findings name the processes that do not respond
	findings, err := examineAll(o, s)
	if err != nil {
		return err
	}
	for i, finding := range findings {
		if finding.Level > doctor.OK {
			finding.Do = adapt(s.Command, finding.What, finding.Do)
		}
		hint := func(text string) string { return s.Out.Hint(scope.HintFor(s.Command, finding.Service, text)) }
		findings[i].What, findings[i].Do = hint(finding.What), hint(finding.Do)
	}
	worst := doctor.Worst(findings)
	err = s.Out.Print(doctorReport{worst, findings}, func(t *output.Table) { drawFindings(t, findings) })
	if err == nil && worst > doctor.OK {
		err = exit.Result(worst)
	}
	return err
}

// gather calls ask with the configuration for a session's service.
func gather(ctx context.Context, o *connection.Flags, s *connection.Session, ask func(context.Context, doctor.Config) *doctor.Facts) (*doctor.Facts, error) {
	security, err := o.SecurityForNodes(s)
	if err != nil {
		return nil, err
	}
	nodes, closeResolver, err := o.NodesConfig(s)
	if err != nil {
		return nil, err
	}
	defer closeResolver()
	config := doctor.Config{
		Ask:     func(address string) (doctor.Asker, error) { return o.ConnectTo(s.Command, s.Service, address) },
		TLS:     security.TLS,
		Metrics: metricsOver(security),
		// To check whether a port is open, no certificate is needed.
		Dial: func(ctx context.Context, address string) (net.Conn, error) {
			return transport.Security{Dialer: security.Dialer}.Dial(ctx, address, transport.Identity{})
		},
		MissingReleases: missingReleasesOver(nodes),
		MayBeOutside:    true,
		ReportsWait:     doctorReportsWait,
	}
	for _, member := range o.Control {
		base, err := client.BaseURL(member, o.TLS.Scheme())
		if err != nil {
			return nil, exit.AsUsage(err)
		}
		config.Members = append(config.Members, base)
	}
	return ask(ctx, config), nil
}

// metricsMax is the maximum size of a process's metrics in bytes. The rest is ignored.
const metricsMax = 4 << 20

// metricsOver returns a function that gets the metrics of a proxy or node.
func metricsOver(security transport.Security) func(context.Context, api.ClusterID, transport.Identity, string) ([]byte, error) {
	return func(ctx context.Context, cluster api.ClusterID, who transport.Identity, address string) ([]byte, error) {
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, security.Scheme()+"://"+address+"/metrics", nil)
		if err != nil {
			return nil, err
		}
		if who.Role == transport.RoleNode {
			request.Header.Set(api.HeaderNode, who.Name)
			request.Header.Set(api.HeaderCluster, string(cluster))
			request.Header.Set(api.HeaderActor, "doctor") // otherwise the node takes the request for one of a proxy
		}
		via := security.Transport(who)
		defer via.CloseIdleConnections()
		response, err := via.RoundTrip(request)
		if err != nil {
			return nil, err
		}
		defer response.Body.Close()
		if response.StatusCode == http.StatusMisdirectedRequest {
			problem := &api.Problem{}
			if json.NewDecoder(io.LimitReader(response.Body, metricsMax)).Decode(problem) == nil {
				return nil, problem
			}
		}
		if response.StatusCode != http.StatusOK {
			return nil, fmt.Errorf("%v responded with %s", who, response.Status)
		}
		return io.ReadAll(io.LimitReader(response.Body, metricsMax))
	}
}

// subjectOf is what the table calls a finding's check. JSON has the cluster's warnings under the name "alarms".
func subjectOf(finding doctor.Finding) string {
	if finding.Check == "alarms" {
		return "warnings"
	}
	return finding.Check
}

var _ doctor.Asker = (*client.Client)(nil)
