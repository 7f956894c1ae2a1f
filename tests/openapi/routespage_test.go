package openapi

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/access"
	"github.com/stead-io/stead/internal/testkit/reference"
	"github.com/stead-io/stead/tests/internal/routes"
)

// TestReferenceOfRoutes: docs/reference/routes.md has the current routes of members, nodes and proxies.
func TestReferenceOfRoutes(t *testing.T) {
	sections := routeSections()
	for _, route := range routes.All(t, "../..") {
		title := sectionOf(route)
		if at := slices.IndexFunc(operations, func(o operation) bool { return routes.Member+" "+o.endpoint == route.String() }); at >= 0 {
			title, route.Callers, route.Summary = membersTitle+operations[at].tag, callersInTable(route), summaryInTable(operations[at])
		}
		if route.Callers == "" || route.Summary == "" {
			t.Errorf(`add "| who may call it | what it does" to %s in tests/internal/routes/routes.txt`, route)
		}
		section := &sections[slices.IndexFunc(sections, func(s routeSection) bool { return s.title == title })]
		section.rows += fmt.Sprintf("| `%s %s` | %s | %s |\n", route.Method, route.Path, route.Callers, reference.Cell(route.Summary))
	}
	reference.Check(t, "routes.md", routesPage(sections))
}

// In the texts of the page, ´ stands for a backquote.
const routesIntroduction = `# Routes

This page lists the HTTP routes of members, nodes and proxies. For the routes of members, [Control API](control.md) has the common rules,
and [openapi.json](openapi.json) has each parameter and field.

The column *callers* names the [roles](../operating/security.md) that may use a route in a cluster with TLS. Members also check the roles
of tokens, while nodes and proxies accept no tokens. Without TLS, everyone who reaches a port may use its routes, except at
members with a token file. [Web pages of other sites](../operating/security.md#browsers-and-visitors) may use none.

- *readers* stands for every role except *client* and *tenants*.
- *tenants* stands for a token with that role.

A route that is marked *long* takes as long as the node needs. With ´Accept: text/event-stream´, a slow response becomes a stream of
´progress´ events, which ends with ´result´ or ´problem´.

`

// routeSection is a table of the page.
type routeSection struct{ title, introduction, rows string }

// Titles of the sections. That of a member ends with the tag of its operations.
const (
	membersTitle       = "Members: "
	nodeOperatorsTitle = "Nodes: for operators and clients"
	nodeInternalTitle  = "Nodes: for members and other nodes"
	nodeServiceTitle   = "Nodes: for the service"
	nodeProcessTitle   = "Nodes: process"
	proxiesTitle       = "Proxies"
)

var otherSections = []routeSection{
	{title: nodeOperatorsTitle, introduction: `A node serves these routes on its own port, as far as its mode has the feature. Clients send their
requests through a proxy, which may refuse them. Operators connect to the node directly, and name themselves in the header ´Stead-Actor´.
Only the list of slots and a slot's digest need no such header.

Send a request about a key, a database or a slot's state to the slot's primary. You can give ´key_hex´ in place of ´key´. The
´Stead-Digest´ of a database is the SHA-256 of all its pages, except for bytes 18–19, 24–27 and 92–99 of SQLite's header.`},
	{title: nodeInternalTitle, introduction: `Stead's own processes and commands call these routes. Your programs should use the routes of the members.`},
	{title: nodeServiceTitle, introduction: `A sidecar serves these routes below the URL that the service finds in ´STEAD_SIDECAR´. The header
´Stead-Key´ names the key. The same URL also has ´/keys/´ and ´/send/´, which [reach other keys](../services/alarms.md).`},
	{title: nodeProcessTitle, introduction: `A node of the key-value store serves these routes on its own port, but not through a proxy. A sidecar serves the first three on
´--admin-listen´, where it refuses the role *client*. With ´--health-listen´, every process also serves ´/livez´ and ´/readyz´ to anyone.`},
	{title: proxiesTitle, introduction: `A proxy serves these routes on ´--admin-listen´. [HTTP](http.md) describes the port for clients.`},
}

func routeSections() (sections []routeSection) {
	for _, tag := range tags {
		sections = append(sections, routeSection{title: membersTitle + tag.Name, introduction: tag.Description})
	}
	return append(sections, otherSections...)
}

// sectionOf is for the routes that have no operation.
func sectionOf(route routes.Route) string {
	switch {
	case route.Process == routes.Member:
		return membersTitle + processTag
	case route.Process == routes.Proxy:
		return proxiesTitle
	case route.Callers == "the service":
		return nodeServiceTitle
	case route.Callers == "nodes" || strings.HasPrefix(route.Path, api.NodeKeysPath):
		return nodeInternalTitle
	case api.IsReservedPath(route.Path):
		return nodeOperatorsTitle
	}
	return nodeProcessTitle
}

// callersInTable is a short form of callers, in the words that routesIntroduction explains.
func callersInTable(route routes.Route) string {
	if route.Access == routes.Public {
		return "anyone"
	}
	rule := access.RuleOf(route.Method, route.Path)
	var words []string
	switch {
	case slices.Contains(rule.Roles, transport.RoleClient):
		words = append(words, "readers", "clients")
	case slices.Contains(rule.Roles, transport.RoleReader):
		words = append(words, "readers")
	case slices.Contains(rule.Roles, transport.RoleOperator):
		words = append(words, "operators")
	}
	if slices.Contains(rule.Roles, transport.RoleTenants) {
		words = append(words, "tenants")
	}
	if rule.Self != "" {
		words = append(words, fmt.Sprintf("the %s itself", rule.Self))
	}
	return strings.Join(words, ", ")
}

func summaryInTable(o operation) string {
	return strings.Replace(o.summary, withProgress, " (long)", 1)
}

func routesPage(sections []routeSection) string {
	var contents, tables strings.Builder
	for _, section := range sections {
		fmt.Fprintf(&contents, "- %s\n", reference.Link(section.title, section.title))
		fmt.Fprintf(&tables, "\n## %s\n\n%s\n\n| route | callers | what it does |\n|---|---|---|\n%s", section.title, section.introduction, section.rows)
	}
	return strings.ReplaceAll(routesIntroduction+contents.String()+tables.String(), "´", "`")
}
