//go:build e2e && linux

package baddays

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"testing"

	"github.com/stead-io/stead/api"
)

// askDoctor returns the findings that are not ok.
func (s *site) askDoctor() []api.Finding {
	return findingsOf(s.t, s.command("doctor", "--output", "json"))
}

func findingsOf(t *testing.T, doctor *exec.Cmd) []api.Finding {
	var report struct{ Findings []api.Finding }
	output, exitErr := doctor.Output() // any finding makes it fail
	if err := json.Unmarshal(output, &report); err != nil {
		t.Fatalf("cannot read the doctor's report: %v", errors.Join(err, exitErr))
	}
	return slices.DeleteFunc(report.Findings, func(f api.Finding) bool { return f.Level == "ok" })
}

func (s *site) checkHealthy() error { return errorOf(s.askDoctor()) }

func errorOf(findings []api.Finding) error {
	if len(findings) > 0 {
		return fmt.Errorf("the doctor finds %+v", findings)
	}
	return nil
}

func (s *site) awaitFindings() (findings []api.Finding) {
	s.await("the doctor to notice the fault", func() error {
		findings = s.askDoctor()
		if len(findings) == 0 {
			return errors.New("it finds nothing")
		}
		return nil
	})
	return findings
}

// remedies has what the operator does for a piece of advice. The first one that matches counts, and each may be done again.
var remedies = []struct {
	advice *regexp.Regexp
	follow func(*site, api.Finding)
}{
	{regexp.MustCompile(`force`), func(s *site, f api.Finding) { s.t.Fatalf("the advice would lose data: %+v", f) }},
	{keyCommand, (*site).freeKey},
	{regexp.MustCompile(`^repair .*disk`), func(s *site, _ api.Finding) { s.victim.repairDisk() }},
	{regexp.MustCompile(`free .*space|remove other files`), func(s *site, _ api.Finding) { s.victim.freeSpace() }},
	{regexp.MustCompile(`^start member c3 again, or replace it`), (*site).startOrReplaceMember},
	{regexp.MustCompile(`^start it again, or stead nodes remove n3$`), (*site).startOrRemoveNode},
	{regexp.MustCompile(`then delete the copy`), (*site).deleteCopies},
}

// followDoctor follows advice until the doctor finds nothing. A finding without a remedy has to pass by itself.
func (s *site) followDoctor(findings []api.Finding) {
	isLogged := make(map[string]bool)
	s.await("a healthy cluster", func() error {
		for _, finding := range findings {
			if !isLogged[finding.Do] {
				s.t.Logf("%.200s; do: %s", finding.What, finding.Do)
				isLogged[finding.Do] = true
			}
			s.follow(finding)
		}
		settling := s.CheckSettled() // first, so that the doctor sees what the last moves have left
		findings = s.askDoctor()
		return errors.Join(errorOf(findings), settling)
	})
}

func (s *site) follow(finding api.Finding) {
	for _, remedy := range remedies {
		if remedy.advice.MatchString(finding.Do) {
			remedy.follow(s, finding)
			return
		}
	}
}

func (s *site) startOrReplaceMember(api.Finding) {
	if !s.victim.isLost {
		s.victim.resume(s.victim.member)
		return
	}
	s.AddMember("c4")
	s.stead("members", "replace", "c3", "c4")
}

// startOrRemoveNode gives a lost node a successor, which knows only a remaining member.
func (s *site) startOrRemoveNode(api.Finding) {
	if !s.victim.isLost {
		s.victim.resume(s.victim.node)
		return
	}
	s.stead("nodes", "remove", "n3")
	s.startNode("n4", s.spareDisk, s.APIs[0])
}

var copyPath = regexp.MustCompile(`/\S+/set-aside/\S+`)

// deleteCopies takes nothing from the copies: the clients show that no acknowledged write is missing.
func (s *site) deleteCopies(finding api.Finding) {
	for _, path := range copyPath.FindAllString(finding.What, -1) {
		must(s.t, os.RemoveAll(path))
	}
}
