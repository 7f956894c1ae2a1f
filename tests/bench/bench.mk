# The benchmarks. docs/benchmarks.md has their methods and results.

BENCHTIME ?= 200ms
BENCHCOUNT ?= 3

.PHONY: bench bench-alarms bench-jobs bench-usage bench-restore bench-peers bench-proxy bench-proxy-latency bench-request
.PHONY: bench-session-cost bench-stream bench-tcp

bench: ## the benchmarks of the ring and the control plane, about four minutes; docs/benchmarks.md lists the others
	@go test -run '^$$' -bench . -benchmem -benchtime $(BENCHTIME) -count $(BENCHCOUNT) ./api/ring
	@$(MAKE) bench-rings bench-watchers bench-nodes

# Most benchmarks are a test in tests/bench. The variable with a benchmark's name has its flags, such as PER_KEY_FLAGS for bench-per-key.
bench-%: PACKAGE := ./tests/bench
bench-%:
	$(if $(TEST),,$(error there is no benchmark $@; `make help-all` lists them))
	@go test -tags bench -count=1 -v -timeout 3h -run '^$(strip $(TEST))$$' $(PACKAGE) $($(shell echo $* | tr a-z- A-Z_)_FLAGS)

bench-rings: TEST := TestRings ## the ring beside other libraries: lookup, movement, evenness
bench-cache: TEST := TestCaches ## 5 and 16 nginx caches behind Stead and behind HAProxy: failed requests, moved keys, load and hits, about ten minutes
bench-h2load: TEST := TestH2load ## the proxy beside HAProxy, with h2load as the client and nginx as the nodes: CPU per request, about a minute
bench-watch: TEST := TestWatch ## from a change to one watcher at the leader and at a follower, beside etcd, about half a minute
bench-watchers: TEST := TestWatchers ## a change of the ring to 1,000 and 5,000 watchers
bench-nodes: TEST := TestTenThousandNodes ## 10,000 nodes that beat, and 30 % of them vanishing
bench-moves: TEST := TestMoves ## 2 GB (BENCH_BYTES) as a cluster grows from 3 nodes to 4, beside the disk alone and Redis Cluster
bench-release: TEST := TestBesideRelease ## a failover, the idle cluster and a request through the proxy beside the last release, about ten minutes
bench-control-reads: TEST := TestControlReads ## linearizable reads of the control API beside the last release, about two minutes
bench-handover: TEST := TestHandover ## how long a join, a drain and a restart take, and what requests notice, with one to three replicas
bench-distance: TEST := TestDistance ## requests and fail-over with 2, 20 and 80 ms between hosts, about 45 minutes: root on Linux
bench-link: TEST := TestNarrowLink ## requests while slots move over a link of 10 Mbit/s, some minutes: root on Linux
bench-floating: TEST := TestFloatingAddresses ## a floating address when its holder stops, fails or is cut off, beside keepalived, some minutes: root on Linux
bench-values: TEST := TestLargeValues ## small values while values of 16 MiB are written, some minutes
bench-disk: TEST := TestDiskSpace ## disk space while the same keys are written again and again, and after they are deleted, some minutes
bench-import: TEST := TestImport ## 2 GB of SQLite databases into a cluster and out again, some minutes
bench-split: TEST := TestSplit ## one SQLite database of 100 MB and of 1 GB into 64 and 10,000, beside a dump and reload, some minutes
bench-restarts: TEST := TestRestarts ## restarts of all nodes, a join and a drain: at a distance, over a narrow link, with twenty nodes: root on Linux
bench-scale: TEST := TestScale ## ten times the keys, values, slots and nodes beside the usual ones
bench-history: TEST := TestHistoryMemory ## the memory of members with 10,000 versions of the ring, some minutes
bench-year: TEST := TestYear ## a simulated year of the ring's history beside the last release without a ledger: memory, snapshot, start, log entries and questions, about five minutes
bench-replication: TEST := TestReplication ## updates of one, two and three replicas beside an append that is synced
bench-replication: PACKAGE := ./nodesvc/internal/replication
bench-sqlite: TEST := TestSQLite ## a Python service with SQLite files, alone and behind today's and released sidecars; with Litestream if it is installed
bench-tenants: TEST := TestTenants ## 1,000, 10,000 and 100,000 small databases per node: idle cost, first touch, restart, fail-over, drain
bench-per-key: TEST := TestPerKey(Defaults|Image|ImageBuilds|ImageDeploys)? ## a program for each key, beside the program alone and the last release, with and without a sandbox, and as an image: starts, requests, large files, deploys
bench-beside: TEST := TestBesideNginx ## PocketBase and DokuWiki for each key, beside nginx, Litestream and the last release: CPU, latency, syncs and bytes of a request, about eight minutes
bench-upload: TEST := TestUpload ## uploads of 1 MB to 1 GB, alone and beside small requests: the program alone, Stead, the last release, and SeaweedFS if it is installed
bench-http2: TEST := TestHTTP2Uploads ## uploads in HTTP/2 beside HTTP/1.1 at 100 ms, and the memory of 1,000 connections with stalled uploads, some minutes: root on Linux
bench-sessions: TEST := TestSessions ## bytes that nodes write while session files come and go, and while they are idle, beside the last release: about an hour
bench-own-sessions: TEST := TestOwnSessions ## MCP, tus and Express behind two proxies and two HAProxies, through a join, weights, a drain and a restart: some minutes
bench-sizing: TEST := TestSizing ## memory, disk and CPU of a node for 100, 1,000 and 10,000 tenants of PocketBase: some minutes, and 20 GB of disk
bench-sleeping: TEST := TestPerKeySleeping ## 1,000, 10,000 and 100,000 sleeping keys with a program for each
bench-deploy: TEST := TestDeploy ## a start and a request with and without a release; deploys of 100 MB to 100,000 sleeping keys
bench-sign-up: TEST := TestSignUp ## from a sign-up's request to the tenant's first page, beside the program's own start, about half a minute
bench-fresh-keys: TEST := TestFreshKeys ## Socket.IO with no-key=new, and the client of OpenAI with json-prefix: half a minute
bench-greedy: TEST := TestGreedyTenant ## one program tries to take a node's memory, processes, CPU and /tmp, beside twenty that are served
bench-keys: TEST := TestKeys ## the ten largest of 1,000,000 keys, a query over 10,000 databases, a copy of 10 MB
bench-archive: TEST := TestArchive ## 100, 10,000 and 100,000 databases into a bucket and back, beside Litestream if it is installed: needs rclone
bench-balance: TEST := TestBalance ## tenants by Zipf's law, then a shift, on 4 and 10 nodes: balance=count beside balance=load, about 13 minutes
bench-neighbours: TEST := TestNeighbours ## one tenant sends 50 times the requests of the others: their p99 without it, with it, and with a limit, about a minute
bench-large: TEST := TestLargeDatabases ## databases of 1 GB behind sidecars: small and large writes, memory, fail-over, return
bench-sidecar: TEST := TestSidecar ## proxy and sidecar together, beside HAProxy twice in a row: CPU per request, about a minute
bench-domains: TEST := TestDomains ## a proxy with 10,000 hosts: its start, its memory, and CPU per request beside an earlier build
bench-services: TEST := TestServices(Idle|Request) ## ten idle services beside one, and a request among 50 services beside one, about ten minutes
bench-client: TEST := TestClient ## a Go program that sends requests to the nodes itself, beside net/http and a proxy, about half a minute
bench-libraries: TEST := TestLibraries ## each feature of the libraries for Go, Node.js and Python, beside the same program without Stead and the last release, about three minutes
bench-libraries-drain: TEST := TestLibrariesDrain ## the CPU that each direct client spends on a drain in a ring of 65,536 slots, beside the last release
bench-direct: TEST := TestDirect ## 1 GB down and up, directly between client and node and through the proxy

bench-alarms: ## 100,000 alarms while nodes are killed, drained and added; the cost of 10 million waiting ones: about ten minutes
	@go test -tags e2e -count=1 -v -timeout 30m -run '^TestAlarmsUnderFaults$$' ./tests/e2e -alarms 100000
	@go test -timeout 30m -run '^$$' -bench '^BenchmarkWaiting$$' -benchtime 30x ./nodesvc/internal/alarms -waiting-slots 1000

bench-jobs: ## a migration of 100,000 SQLite tenants while nodes and the leader are killed, nodes drain and join, and tenants sign up
	@go test -tags e2e -count=1 -v -timeout 30m -run '^TestMigrationUnderFaults$$' ./tests/e2e -job-tenants 100000

bench-usage: ## usage and logs of 200 tenants beside their clients' own counts, through kills, a drain, restores and a rollback: five minutes
	@go test -tags e2e,bench -count=1 -v -timeout 30m -run '^TestUsageUnderLoad$$' ./tests/e2e

bench-restore: ## 10,000 SQLite tenants that a job has damaged, restored by one command while a node and the leader are killed
	@go test -tags e2e -count=1 -v -timeout 30m -run '^TestRestoreAllUnderFaults$$' ./tests/e2e -restore-tenants 10000

bench-peers: ## the key-value store beside etcd, and SQLite sidecars beside PostgreSQL, about eight minutes; the last line sums up
	@go test -c -tags bench -o bin/bench.test ./tests/bench && cd tests/bench && set -o pipefail && \
	../../bin/bench.test -test.run '^TestPeers$$' -test.timeout 2h $(PEERS_FLAGS) | grep --line-buffered -vx PASS

# JSON=1 prints an object a line; PROXY_FLAGS are those of tests/bench/proxies_test.go. The last line sums up.
bench-proxy: ## the proxy beside HAProxy, nginx and the last release: CPU per request, about half an hour
	@go test -c -tags bench -o bin/bench.test ./tests/bench && cd tests/bench && \
	../../bin/bench.test -test.run '^TestProxies$$' -test.timeout 2h $(if $(JSON),-json) $(PROXY_FLAGS)

bench-proxy-latency: ## how long answers take at half the rate that saturates HAProxy
	@go test -c -tags bench -o bin/bench.test ./tests/bench && cd tests/bench && \
	../../bin/bench.test -test.run '^TestProxiesAtHalf$$' -test.timeout 2h $(PROXY_FLAGS)

bench-tcp: ## the TCP port beside HAProxy in mode tcp: CPU for new connections, small messages and bulk data, about a minute
	@go test -c -tags bench -o bin/bench.test ./tests/bench && cd tests/bench && \
	../../bin/bench.test -test.run '^TestTCP$$' -test.timeout 1h $(TCP_FLAGS)

bench-request: ## one request through the proxy, to nodes of HTTP/1.1 and by stead-mux: time and allocations
	@go test -run '^$$' -bench '^BenchmarkRequest$$' -benchmem -benchtime $(BENCHTIME) -count $(BENCHCOUNT) ./dataplane

bench-session-cost: ## one request with a session through the proxy, beside one with a key
	@go test -run '^$$' -bench '^BenchmarkSessionBesideKey$$' -benchtime 20000x -count $(BENCHCOUNT) ./dataplane

bench-stream: ## 10 GB (STREAM_BYTES) up and down through a proxy, by mux and HTTP/1.1: what memory it takes
	@STREAM_BYTES=$${STREAM_BYTES:-10000000000} go test -count=1 -v -timeout 60m -run '^TestConstantMemory$$' ./dataplane
