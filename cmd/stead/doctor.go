package main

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
	"github.com/stead-io/stead/internal/doctor"
)

// doctorReportsWait is several times what a new leader needs to collect the reports of nodes and proxies.
const doctorReportsWait = 10 * time.Second

func doctorCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "doctor",
		Short: "Find problems of a cluster, and say what to do about them",
		Long: `Find problems of a cluster, and say what to do about them. The checks cover members, quorum, clocks, log,
versions, disks, ports, TLS, ring, nodes, proxies, traffic, files, archive, alarms, warnings and history. They send requests to
all processes from this machine, and change nothing; the leader commits an empty log entry, and a node writes and deletes
one object in the archive's bucket. They also work if a part of the control plane is down.

Exit codes: 0 no problem, 1 warnings, 2 requests fail or nothing can change.`,
		Args: cobra.NoArgs,
	}
	o := newOperator(command)
	o.list(command, nil, func(s *clientCommand, _ []string) error { return gatherAndCheck(o, s) })
	return command
}

// doctorReport is what `stead doctor -o json` prints.
type doctorReport struct {
	Level    doctor.Level     `json:"level"` // of the most severe finding
	Findings []doctor.Finding `json:"findings"`
}

func gatherAndCheck(o *clientFlags, s *clientCommand) error {
	security, err := o.security(warningsOf(s.command))
	if err != nil {
		return err
	}
	nodes, closeResolver, err := o.nodesConfig(s)
	if err != nil {
		return err
	}
	defer closeResolver()
	o.silent, nodes.Monitor = nil, nil // the findings name the processes that do not respond
	config := doctor.Config{
		Ask:     func(address string) (doctor.Asker, error) { return o.connect(s.command, address) },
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
	for _, member := range o.control {
		base, err := client.BaseURL(member, o.tls.scheme())
		if err != nil {
			return usageError{err}
		}
		config.Members = append(config.Members, base)
	}
	findings := doctor.Examine(doctor.Gather(client.WithConsistency(s.Context(), "stale"), config))
	for i, finding := range findings {
		if finding.Level > doctor.OK {
			findings[i].Do = adviceInSetup(s.command, finding.What, finding.Do)
		}
	}
	worst := doctor.Worst(findings)
	err = s.out.print(doctorReport{worst, findings}, func(t *table) {
		for _, finding := range findings {
			t.add(finding.Level, subjectOf(finding), describeFinding(finding))
		}
	})
	if err == nil && worst > doctor.OK {
		err = resultCode(worst)
	}
	return err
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

func describeFinding(finding doctor.Finding) string {
	if finding.Do == "" {
		return finding.What
	}
	return fmt.Sprintf("%s (%s)", finding.What, finding.Do)
}

var _ doctor.Asker = (*client.Client)(nil)
