// Package tests checks the rules between packages, and the links and names of tests in the docs. The directories below it have the tests
// that need several packages or real processes, and the helpers that tests share. docs/internals/testing.md says how to run them.
//
// # Where a new test goes
//
// Most tests are beside the code that they test. Take the first row of this table that can show the behaviour, because later rows cost more
// time. The doc comment of each package has its method.
//
//	the test needs                                     it goes to
//	one package, and time that passes                  that package, under testing/synctest
//	one package, also with sockets or several members  that package
//	a command line and a fake control plane            a script in cmd/stead/testdata
//	only the source or the docs                        this directory
//	a new route, metric or case of retries             internal/routes, openapi, observability, ../internal/testkit/delivery
//	both ends of stead-mux                             mux
//	many orders of faults, with simulated time         a fault or a check in ../nodesvc/internal/simulation
//	the binary, as a user runs it (if in doubt: here)  e2e, in a file that is named after the feature
//	files that a release has written                   compat
//	a service with and without sidecars                a step in twin
//	a program that others wrote                        ordinary without faults, programs with faults
//	a broken machine or network, and its repair        baddays
//	a client that misbehaves, for a long time          a kind in soak
//	a damaged file                                     a kind or a damage in damage
//	random faults under load                           a fault or a check in chaos
//	systemd, Helm, stead setup, Debian's kernel        units, kubernetes, install, kernel
//	a measurement of time or cost                      bench
//
// # Tests that a change must have
//
//   - Each route of a member, node or proxy needs a line in internal/routes/routes.txt, which says what a token gets from it.
//     TestPagesOnEveryRoute and TestVisitorsOnEveryRoute then check that web pages and the proxies' clients get nothing from it.
//   - A route of the control API needs a row in openapi/operations_test.go, and a new message or field needs a comment. TestExtremeValues
//     then sends the row's requests with special values in each field and parameter. If a member accepts or returns what the document
//     refuses, either refuse the value, or add the field to the constraints there. Reports from Stead's own processes, such as beats, get
//     only values that the document allows, and TestRealTrafficKeepsToOpenAPI checks real ones.
//   - A step that cannot be undone, or a report of "done", needs a row in TestEvidence of package controlplane. The row says what the step
//     does when the leader is new, has never heard a witness, or has only an old report.
//   - A guard against damage must pass the ordinary day (package ordinary).
//   - The hash of keys, the ring, the Raft log and the protocols have golden files. Add new ones, and never change one that was released.
//
// # Helpers
//
// The packages cluster, duo, solo, tier and wait are here, because the examples import them. The other helpers are in internal, or in
// ../internal/testkit if tests outside of this directory use them.
//
//	a cluster             cluster (real processes), duo (two nodes of a service in Go), solo (a control plane for one node),
//	                      fakelog (the replicated state without Raft)
//	waiting and checking  wait, tier, logs, history (linearizability)
//	networks              hosts, floating, nameserver
//	outside services      acme, authority (a CA), s3, kubeapi, intranet (logins with NTLM)
//	clients               browser, conformance, churn (load on servers that come and go)
//	benchmarks            machine (its load, and the syncs of its disk)
//	container images      tinyimage, layers, images
//	targets of make       features, long, noiouring, report, stress, watchdog
package tests
