// Package explain has stead explain.
package explain

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
	"github.com/stead-io/stead/cmd/stead/internal/commands/ring"
	"github.com/stead-io/stead/internal/domains"
	"github.com/stead-io/stead/internal/explain"
)

// explainFlags describe a request.
type explainFlags struct {
	headers []string
	data    string
	cookie  string // in which proxies store the keys of clients without one
}

const explainLong = `Show to which node a request would go, and why: the rule that finds its key, the slot of the key, and the node
that holds the slot. The request is parsed as in a proxy. Rules and ring are the current ones of the control plane.
If the cluster has several services, the command also shows which one gets the request, and by which route.
In a service with sessions, it shows the tag of the request, the node with that tag, and the id that the server gets.

The rules read keys as follows:

  header, cookie  The key is the value as it was sent.
  path            The key is percent-decoded once, and + is a plus. The cluster stores path:/t/{key}/ as
                  path:/t/{key}/{rest...}, which matches /t/acme, /t/acme/ and /t/acme/orders/7.
  query           The key is percent-decoded once. With query:room+space, a + is a space, as in forms. With
                  query:room+plus, it is a plus; the cluster stores that rule as query:room. If you write query:room,
                  it keeps the meaning that it has in the cluster. A new rule gets +space from level 17 on. A change
                  between the two needs --force.
  host            The key is in lower case, and has no port.
  json            The body must have the type application/json or ...+json. "7" and 7 are the same key.
  url             https://Example.com:443/a?b=1 has the key example.com/a?b=1, without method and scheme. The host
                  loses a final dot, and the ports 80 and 443. Path and query stay as they were sent. A key that would
                  exceed 1,024 bytes becomes its first 256 bytes, #, and its SHA-256 in hex. The access log and
                  traces show these keys, because they name resources and not tenants.

A program can locate a key with GET /v1/ring/locate?key= at a member, or with GET /v1/route?key= at a proxy's admin port.
In these two URLs, + is a space.`

// Command returns stead explain.
func Command() *cobra.Command {
	var f explainFlags
	command := &cobra.Command{
		Use:   "explain [-H 'NAME: VALUE']... [-d BODY] [METHOD] TARGET",
		Short: "Show to which node a request would go, and why",
		Long:  explainLong,
		Example: `  stead explain -H 'X-Shard-Key: acme' GET /x
  stead explain -H 'Content-Type: application/json' -d '{"user":{"id":7}}' POST /x`,
		Args: cobra.RangeArgs(1, 2),
	}
	o := connection.AddFlags(command)
	command.Flags().StringArrayVarP(&f.headers, "header", "H", nil, "header `line` of the request")
	command.Flags().StringVarP(&f.data, "data", "d", "", "`body` of the request")
	command.Flags().StringVar(&f.cookie, "sticky-cookie", api.KeyCookie, "`name` of the proxies' sticky cookie")
	command.RunE = o.Run(func(s *connection.Session, args []string) error {
		method, target := "GET", args[len(args)-1]
		if len(args) == 2 {
			method = args[0]
		}
		return explainRequest(s, method, target, f)
	})
	return command
}

func explainRequest(s *connection.Session, method, target string, f explainFlags) error {
	for _, line := range f.headers {
		if !strings.Contains(line, ":") {
			return exit.Usage("header %q is not NAME: VALUE", line)
		}
	}
	found, err := findNode(s, api.ExplainRequest{Method: method, Target: target, Headers: f.headers, Body: f.data, StickyCookie: f.cookie})
	if err != nil {
		return err
	}
	return s.Out.Print(found, func(t *output.Table) {
		if found.Service != "" {
			t.Add("service", found.Service)
		}
		if found.Route != "" {
			t.Add("route", found.Route)
		}
		if found.Rule == "" {
			t.Add("why", found.Why)
			return
		}
		t.Add("rule", found.Rule)
		if found.Session != nil {
			addSession(t, found)
			return
		}
		t.Add("key", output.QuotedKey(found.Location))
		t.Add("hex", found.KeyHex)
		ring.AddSlot(t, found.Location)
		t.Add("epoch", found.Epoch)
		t.Add("ring", found.Version)
		ring.AddReplicas(t, found.Location)
		t.Add("why", found.Why)
	})
}

func addSession(t *output.Table, found api.Explanation) {
	t.Add("tag", found.Session.Tag)
	if found.Session.ID != "" {
		t.Add("id", found.Session.ID)
	}
	t.Add("ring", found.Version)
	if node := found.Session.Node; node != nil {
		t.Add("node", fmt.Sprintf("%s at %s, %s", node.ID, node.Address, node.Status))
	}
	t.Add("why", found.Why)
}

// findNode explains a request by the ring. If routes choose its service, a member does that, because only members know all hosts.
func findNode(s *connection.Session, asked api.ExplainRequest) (api.Explanation, error) {
	request, err := explain.Parse(asked.Method, asked.Target, asked.Headers, len(asked.Body))
	if err != nil {
		return api.Explanation{}, err
	}
	cluster, err := s.Client.Cluster(s.Context())
	if err != nil {
		return api.Explanation{}, err
	}
	if len(cluster.Services)+len(cluster.Routes) > 0 {
		return s.Client.Explain(s.Context(), asked)
	}
	view, err := s.Client.Ring(s.Context())
	if err != nil {
		return api.Explanation{}, err
	}
	hostKey, err := keyOfHost(s, string(request.Host))
	if err != nil {
		return api.Explanation{}, err
	}
	return explain.WithHostKey(view, request, []byte(asked.Body), asked.StickyCookie, hostKey)
}

// keyOfHost returns the encoded key for which a request's host is listed, or "".
func keyOfHost(s *connection.Session, host string) (string, error) {
	if _, problem := domains.ParseHost(host); problem != nil {
		return "", nil
	}
	list, err := s.Client.Domains(s.Context(), host)
	if api.CodeOf(err) == api.CodeForbidden {
		if status, err := s.Client.DomainStatus(s.Context()); err != nil || len(status.States) > 0 {
			s.Out.Say("a listed host would decide before the rules; only operators see those")
		}
		return "", nil
	}
	if err != nil || len(list.Domains) == 0 {
		return "", err
	}
	listed := list.Domains[len(list.Domains)-1] // a wildcard comes first
	if listed.Redirect != "" {
		s.Out.Say("proxies redirect this host to %s", listed.Redirect)
	}
	if listed.API {
		s.Out.Say("proxies lead this host to the control API")
	}
	return listed.Key, nil
}
