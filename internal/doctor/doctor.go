// Package doctor finds problems of a cluster and says what to do about them.
//
// Gather sends requests to all processes that it can reach. Examine checks the result; it does no I/O. Neither changes
// anything, and both also work if a part of the control plane is down.
package doctor

import "fmt"

// Level is the severity of a finding.
type Level int

// Levels, in the order of their exit codes.
const (
	OK   Level = iota
	Warn       // the cluster works, but an operator should look at this
	Fail       // requests fail, or nothing can change
)

var levelNames = [...]string{OK: "ok", Warn: "warn", Fail: "fail"}

func (l Level) String() string { return levelNames[l] }

// MarshalText implements encoding.TextMarshaler.
func (l Level) MarshalText() ([]byte, error) { return []byte(l.String()), nil }

// Finding is one line of the report.
type Finding struct {
	Level Level  `json:"level"`
	Check string `json:"check"`
	What  string `json:"what"`
	Do    string `json:"do,omitempty"`
	// Service is set by ExamineServices, unless the finding is about members or proxies.
	Service string `json:"service,omitempty"`
}

// Worst returns the highest level of the findings.
func Worst(findings []Finding) (worst Level) {
	for _, finding := range findings {
		worst = max(worst, finding.Level)
	}
	return worst
}

// check is a check of one subject. It reports problems, and with report.ok what to print if there are none.
type check struct {
	name string
	run  func(*Facts, *report)
}

// checks lists all checks, in the order of the report.
var checks = []check{
	{"members", checkMembers},
	{"quorum", checkQuorum},
	{"clocks", checkClocks},
	{"log", checkLog},
	{"levels", checkLevels},
	{"builds", checkBuilds},
	{"disks", checkDisks},
	{"ports", checkPorts},
	{"tls", checkCertificates},
	{"ring", checkRing},
	{"copies", fromReports(checkCopies)},
	{"stores", fromReports(checkStores)},
	{"moves", fromHistory(checkMoves)},
	{"nodes", fromReports(checkNodes)},
	{"proxies", fromReports(checkProxies)},
	{"links", fromReports(checkLinks)},
	{"domains", checkDomains},
	{"traffic", fromReports(checkTraffic)},
	{"files", fromReports(checkFiles)},
	{"keys", fromReports(checkKeys)},
	{"releases", checkReleases},
	{"archive", checkArchive},
	{"key-alarms", fromReports(checkKeyAlarms)},
	{"alarms", checkWarnings}, // scripts match this name
	{"old-disks", fromHistory(checkOlderDisks)},
	{"history", checkHistory},
}

// Examine runs all checks. If no member has responded, there is only one finding.
func Examine(facts *Facts) []Finding {
	if facts.Cluster == nil {
		r := &report{check: "members"}
		reportSilence(facts, r)
		return r.findings
	}
	return examine(facts, func(string) bool { return true })
}

// examine runs the checks whose names are wanted.
func examine(facts *Facts, isWanted func(check string) bool) (findings []Finding) {
	for _, check := range checks {
		if !isWanted(check.name) {
			continue
		}
		r := &report{check: check.name}
		check.run(facts, r)
		findings = append(findings, r.lines()...)
	}
	return findings
}

func reportSilence(f *Facts, r *report) {
	do := "start them, or set their addresses with --control"
	if f.Unknown {
		do = "use a certificate (--tls-cert, --tls-key and --tls-ca) or a token (--token-file and --tls-ca)"
	}
	// The doctor can then check nothing else.
	r.fail(do, "no control-plane member answers: %s", f.Silence)
}

// report collects the findings of one check.
//
// docs/reference/doctor.md is generated from the calls of warn, fail and add. It also shows the comment directly above such a call, and
// that of each function in checks, so write these comments for operators.
type report struct {
	check    string
	findings []Finding
	fine     string
}

func (r *report) warn(do, format string, args ...any) { r.add(Warn, do, format, args...) }
func (r *report) fail(do, format string, args ...any) { r.add(Fail, do, format, args...) }

// ok sets what is printed if the check has no findings.
func (r *report) ok(format string, args ...any) { r.fine = fmt.Sprintf(format, args...) }

func (r *report) add(level Level, do, format string, args ...any) {
	r.findings = append(r.findings, Finding{Level: level, Check: r.check, What: fmt.Sprintf(format, args...), Do: do})
}

func (r *report) lines() []Finding {
	if len(r.findings) == 0 {
		return []Finding{{Level: OK, Check: r.check, What: r.fine}}
	}
	return r.findings
}
