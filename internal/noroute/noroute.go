// Package noroute tells a route that a member's version lacks from a thing that the cluster lacks, such as a token. Both have the code
// not_found, and released members differ only in the detail. So the details are part of the protocol: this package makes and
// recognizes them, and they must not change. Members of f6cd4ee1 lack the routes of level 17, so a rolling upgrade needs it.
package noroute

import (
	"errors"
	"regexp"
	"strings"

	"github.com/stead-io/stead/api"
)

// details match what members since f6cd4ee1 say of a route that they, or their leader, lack. No version has a path that ends with a slash: that
// is a request with an empty name.
var details = map[api.Code]*regexp.Regexp{
	api.CodeNotFound:         regexp.MustCompile(`^(/.*[^/] is not a path of the control API|member \S+ leads, and its version has no /.* yet)$`),
	api.CodeMethodNotAllowed: regexp.MustCompile(`^(/.* allows [A-Z, ]+|member \S+ leads, and its version has no [A-Z]+ /.* yet)$`),
}

// Path is a member's response to a path that it does not have.
func Path(path string) *api.Problem {
	return api.NewProblem(api.CodeNotFound, "%s is not a path of the control API", api.Truncate(path))
}

// Method is a member's response to a method that one of its paths does not have.
func Method(path string, allowed []string) *api.Problem {
	return api.NewProblem(api.CodeMethodNotAllowed, "%s allows %s", api.Truncate(path), strings.Join(allowed, ", "))
}

// AtLeader is the response of a member that has a route, if the leader lacks it. code is that of the leader's response.
func AtLeader(code api.Code, leader, method, path string) *api.Problem {
	route := api.Truncate(path)
	if code == api.CodeMethodNotAllowed {
		route = method + " " + route
	}
	return api.NewProblem(code, "member %s leads, and its version has no %s yet", leader, route).WithNext("upgrade %s", leader)
}

// Is reports whether an error says that a member lacks the route of a request.
func Is(err error) bool {
	problem, isProblem := errors.AsType[*api.Problem](err)
	if !isProblem {
		return false
	}
	detail, isKnown := details[problem.Code]
	return isKnown && detail.MatchString(problem.Detail)
}
