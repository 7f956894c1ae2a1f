package httpapi

import (
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

// nodePage selects nodes for GET /v1/nodes, so that a console or a script needs not read all of a large cluster.
type nodePage struct {
	after  api.NodeID // only nodes that follow this one in the list
	limit  int        // 0: no limit
	match  string     // only nodes that have this in their id, zone or address
	status api.NodeStatus
}

func parseNodePage(query url.Values) (page nodePage, problem *api.Problem) {
	page = nodePage{after: api.NodeID(query.Get("after")), match: query.Get("match"), status: api.NodeStatus(query.Get("status"))}
	if text := query.Get("limit"); text != "" {
		limit, err := strconv.Atoi(text)
		if err != nil || limit < 1 {
			return page, api.NewProblem(api.CodeInvalid, "%q is not a number from 1 on", api.Truncate(text)).InField("limit")
		}
		page.limit = limit
	}
	switch page.status {
	case "", api.NodeUp, api.NodeSuspect, api.NodeDown:
		return page, nil
	default:
		return page, api.NewProblem(api.CodeInvalid, "%q is not up, suspect or down", api.Truncate(string(page.status))).InField("status")
	}
}

// of returns the nodes of the page, and how many there would be without after and limit. The nodes are sorted by id.
func (p nodePage) of(nodes []*ringstate.Node) (page []*ringstate.Node, total int) {
	matching := slices.Collect(func(yield func(*ringstate.Node) bool) {
		for _, node := range nodes {
			if p.selects(node) && !yield(node) {
				return
			}
		}
	})
	total = len(matching)
	start, found := slices.BinarySearchFunc(matching, p.after, func(node *ringstate.Node, id api.NodeID) int {
		return strings.Compare(string(node.Registration.ID), string(id))
	})
	if found {
		start++
	}
	page = matching[start:]
	if p.limit > 0 {
		page = page[:min(p.limit, len(page))]
	}
	return page, total
}

func (p nodePage) selects(node *ringstate.Node) bool {
	registration := &node.Registration
	return (p.status == "" || p.status == node.Status) &&
		(p.match == "" || strings.Contains(string(registration.ID), p.match) || strings.Contains(registration.Zone, p.match) || strings.Contains(registration.Address, p.match))
}
