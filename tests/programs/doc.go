// Package programs runs programs that others wrote behind three sidecars, with faults under load, and checks that the cluster has
// everything that a program acknowledged to its clients. `make programs`.
//
// Each slot has two replicas, and six clients write. The node with the most writes is killed with kill -9 and started again. Then one node
// is drained and gets its slots back, and one is restarted. At the end the test reads every key. It fails if an acknowledged write is
// missing, or if a client got an error that no fault explains. It logs the errors of clients and the warnings of sidecars, and prints a
// table.
//
// One loss is expected. Hocuspocus acknowledges an edit from memory and saves it later, so a kill can lose edits, as it does without Stead.
// A drain or a restart must lose none.
//
// # The programs
//
// Fossil, Django (also with uploads), Hocuspocus and Socket.IO run as one service for all keys. The recipes for --per-key are PocketBase,
// DokuWiki, Fossil, Datasette and Django, and they also get a sidecar that is paused with SIGSTOP. MediaWiki, Jupyter, Node-RED,
// supervisord and PostgreSQL run in sandboxes, and also sleep and are copied.
//
// TestReleasesOfPocketBase deploys a migration under load, and rolls it back. TestRoomsOfYWebsocket takes 50 rooms of y-websocket's server
// through a join and a drain. TestGRPCClients needs no sidecars: it takes grpc-go and grpc-js through the faults of nodes and of a proxy.
//
// # Running it
//
// The tests need Linux, Node.js, a C++ compiler, Datasette from conda-forge, and these packages of Debian: fossil, gunicorn,
// python3-django, dokuwiki, php-cli, php-xml, php-sqlite3, php-pgsql, bubblewrap, mediawiki, jupyter-server, python3-ipykernel, supervisor
// and postgresql. `make programs` installs the packages from npm, and builds PocketBase. PROGRAMS_FLAGS takes these flags:
//
//	-programs-writes N      make the load between two faults longer
//	-programs-time D        repeat the faults for this time
//	-programs-keys N        the number of keys
//	-programs-binary FILE   test another build
package programs
