// Package e2e runs the stead binary as its users do: real processes, sockets and disks. `make e2e`.
//
// Run one test with:
//
//	go test -tags e2e -v -run '^TestNodeKilledUnderLoad$' ./tests/e2e
//
// Tests that call t.Parallel run last, four at a time. A test that fails prints the last log lines of each process. STEAD_TEST_BINARY names
// another build.
//
// # Tests with a method of their own
//
//   - TestReadme runs the shell examples of the docs. If one cannot run against a cluster on this machine, put "<!-- not run: REASON -->"
//     before it.
//   - TestFaultsAreNamed checks which alert, finding of the doctor and log line name each fault. With -v it prints the table.
//   - TestBudgets limits allocations, system calls and bytes, as do the tests of that name in packages keydir and shipper.
//   - TestConsole drives the console in Chromium. With -console-screenshots DIRECTORY it keeps pictures.
//   - TestLibraries checks what the packages for each framework store and undo, with one table of cases.
//   - TestOwnNetwork checks a program's own network, with hosts in namespaces from which no route leads out.
//   - TestOddTrees has a tenant leave links, pipes, deep trees, modes and holes in its sandbox, and takes each tree through one operation
//     on its key. Nothing outside of the key may change, and a neighbour may get no error. With -odd-time 1h it goes on with a new seed.
//   - TestReleasesUnderFaults kills a node and the leader during each step of a rollout. With -release-rounds 20 it runs longer.
//
// TestSQLiteUnderFaults is a short run of package chaos with the service in Python, on loopback and without root. It has an archive in a
// directory, and rebuilds a second cluster from that. It takes other durations, services and binaries. The services in testdata need their
// packages installed:
//
//	go test -tags e2e -v -timeout 30m -run '^TestSQLiteUnderFaults$' ./tests/e2e \
//	    -faults-time 10m -faults-clients 20 -faults-keys 200 -faults-service 'python3 testdata/withsqlalchemy.py'
//
// # Client libraries
//
// `make conformance` sends the same requests through a proxy and by each client library, and compares the responses. It does so for every
// kind of key rule, under faults, with TLS, and with host names that cannot be looked up. The last needs Linux and root. PYTHON names the
// interpreter that has requests and httpx. To test another library, write a program like those in tests/internal/conformance/clients, and
// add it to conformance.Programs.
//
// # Debian's kernel
//
// `make debian-kernel` downloads Debian's kernel, and boots it in qemu without a network device. It needs the packages qemu-system-x86 and
// cpio. There it runs TestOwnNetwork, two tests that deploy an image as process 1, and the tests of the overlay. The sandboxes belong to
// the user nobody, and the kernel has to load its modules for them.
package e2e
