//go:build e2e && linux

package ordinary

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// complaintKind is the name of a column in the table of complaints.
type complaintKind string

const (
	failedRequest complaintKind = "failed requests" // also wrong responses, and scripts that have failed
	kill          complaintKind = "kills"
	keptFile      complaintKind = "kept files"
	warning       complaintKind = "warnings" // in the log of a member, the proxy or a node
	finding       complaintKind = "findings" // of stead doctor
)

var complaintKinds = []complaintKind{failedRequest, kill, keptFile, warning, finding}

// examplesMax is how many complaints about one subject are printed.
const examplesMax = 3

// complaints are what must not happen to a healthy program, in groups by kind and subject.
type complaints struct{ groups []*complaintGroup }

type complaintGroup struct {
	kind    complaintKind
	subject string
	texts   []string
}

func (c *complaints) add(kind complaintKind, subject, text string) {
	group := c.group(kind, subject)
	group.texts = append(group.texts, strings.TrimSpace(text))
}

// addOnce is add for something that each inspection finds again.
func (c *complaints) addOnce(kind complaintKind, subject, text string) {
	if !slices.Contains(c.group(kind, subject).texts, text) {
		c.add(kind, subject, text)
	}
}

func (c *complaints) group(kind complaintKind, subject string) *complaintGroup {
	for _, group := range c.groups {
		if group.kind == kind && group.subject == subject {
			return group
		}
	}
	group := &complaintGroup{kind: kind, subject: subject}
	c.groups = append(c.groups, group)
	return group
}

func (c *complaints) count(kind complaintKind) (count int) {
	for _, group := range c.groups {
		if group.kind == kind {
			count += len(group.texts)
		}
	}
	return count
}

func (c *complaints) String() string {
	var counts []string
	for _, kind := range complaintKinds {
		counts = append(counts, fmt.Sprint(c.count(kind), " ", kind))
	}
	return strings.Join(counts, ", ")
}

// report fails the test once for each group.
func (c *complaints) report(t *testing.T, program string) {
	for _, group := range c.groups {
		examples := group.texts[:min(len(group.texts), examplesMax)]
		t.Errorf("%s: %d %s: %s\n%s", program, len(group.texts), group.kind, group.subject, strings.Join(examples, "\n"))
	}
}
