package main

// feature is a group of the tests in tests/e2e. The fields are lists of words.
type feature struct {
	always string // its tests that CI always runs, without "Test"
	files  string // patterns for its files in tests/e2e, without "_test.go"
	source string // the directories that implement it, with their subdirectories
}

// features has each file of tests/e2e once. The tests that always run include each kind of kill: of a node, a service, a tenant's program,
// a cache, the leader, all members and all nodes, and a node that is stopped or hangs.
var features = map[string]feature{
	"registration": {
		always: "RegisterWithCurl JoinUnderLoad DrainAndLeave OwnServer",
		files:  "registration nodes ownserver ownsessions kinds wrongnode staticnodes unchangedservers settle waitnodes",
		source: "controlplane/internal/healthcheck internal/control/liveness nodesvc/internal/node/membership cmd/stead/internal/commands/nodes",
	},
	"plans": {
		always: "PlanApplyDiffRollback Pins",
		files:  "plan balance drainwhiledown fewslots replicas twodisks idlemove movegrace",
		source: "internal/control/planner internal/control/balance internal/control/fsm/ringstate api/ring",
	},
	"history": {
		always: "HistoryAgreesWithClients",
		files:  "ringhistory",
		source: "internal/control/fsm/history internal/control/ledger cmd/stead/internal/commands/ring",
	},
	"members": {
		always: "ControlPlaneDown MemberReplacedUnderLoad WebhookThroughAKilledLeader",
		files:  "control members followmembers election disk idempotency events openapi",
		source: "controlplane/internal/consensus controlplane/internal/peers controlplane/internal/membership controlplane/internal/webhooks " +
			"controlplane/internal/httpapi",
	},
	"snapshots": {
		always: "RestoreOverANewerState",
		files:  "restore restoremanaged restorereplicas snapshotowners",
		source: "controlplane/internal/boltfile cmd/stead/internal/commands/snapshot cmd/stead/internal/commands/members",
	},
	"proxies": {
		always: "DNSAnswers ProxiesAgree ReloadUnderLoad",
		files:  "dns keys keyspellings handover* probes strictclients idle manywebsockets pages floating budgets",
		source: "dataplane internal/http internal/shardkey controlplane/internal/dns",
	},
	"caches": {
		always: "CacheKilled Purges CacheRecipes",
		files:  "caches cachepurge cacheepochs cacherecipe*",
		source: "dataplane/internal/caches docs/caches",
	},
	"TCP": {
		always: "RedisByServerName",
		files:  "tcp",
		source: "dataplane/internal/tlshello internal/http/tunnel internal/portcheck",
	},
	"discovery": {
		always: "SyncWithNameServer PrometheusWithToken",
		files:  "nodessync podrollouts targets",
		source: "cmd/stead/internal/nodesync",
	},
	"several services": {
		always: "TeamPage LifeOfService BackupOfService",
		files:  "teampage servicesfaults servicesload servicestls severalservices",
		source: "internal/routetable cmd/stead/internal/commands/services",
	},
	"groups": {
		always: "GroupsOfSQLite",
		files:  "groups onetomany",
		source: "examples/kv-python",
	},
	"security": {
		always: "TLS Tokens PagesOnEveryRoute VisitorsOnEveryRoute",
		files:  "security tokens tenanttoken ownroutes rotation renewal acme",
		source: "api/transport internal/access internal/tokens internal/pki internal/http/pageguard controlplane/internal/issuer",
	},
	"replication": {
		always: "NodeKilledUnderLoad StoppedPrimaryIsFenced OneNodeBackAfterAllStopped RollingRestart HungNode",
		files: "nodekilled stoppedprimary allstop restarts writes hungnode frozennode crashednode takeover warmreplica olderdisk powerloss " +
			"invisiblemoves totalloss",
		source: "nodesvc/internal/replication api/ownership",
	},
	"disks": {
		always: "FullNodeDisk DamageOnOnlyReplica",
		files:  "fullnodedisk startfulldisk smalldisk hungdisk damaged* slotscheck programdisk audit",
		source: "nodesvc/internal/store nodesvc/fulldisk nodesvc/internal/node/datadir nodesvc/internal/state/audit",
	},
	"SQLite and hooks": {
		always: "SQLiteMoves HooksMove KeysSQL ImportDatabases CrashAmongOtherKeys",
		files:  "services sqlitefaults keysql importdatabases importsplit suspects notesexample",
		source: "nodesvc/internal/state/sqlite nodesvc/internal/state/hooks nodesvc/internal/state/sqlquery " +
			"nodesvc/internal/state/crosswrites nodesvc/internal/supervision/suspects cmd/stead/internal/databases",
	},
	"files of keys": {
		always: "PutBackDeleted OverwriteDuringUpload",
		files:  "putback uploads latesaves oddtrees outside",
		source: "nodesvc/internal/state/keydir nodesvc/internal/state/keyfiles",
	},
	"keys": {
		always: "CopyAndDeleteKeys Erase Lives LimitsOfKeys",
		files:  "keycopy* keylist keysrm sidecarkeys erase* lives* nextowner formerowner limits movetenant keyconditions",
		source: "nodesvc/internal/keys/keyops nodesvc/internal/keys/limits internal/control/fsm/tenants cmd/stead/internal/commands/keys",
	},
	"alarms and jobs": {
		always: "Reservations Jobs",
		files:  "alarms* operatoralarms otherkeys jobs*",
		source: "nodesvc/internal/alarms nodesvc/internal/keys/keyalarms nodesvc/internal/keys/jobrunner controlplane/internal/jobdriver",
	},
	"sign-ups": {
		always: "SignUp Domains",
		files:  "signup* domains",
		source: "controlplane/internal/keycreator internal/domains",
	},
	"archive": {
		always: "ArchiveRestoresKeys ArchiveRebuildsDatabases",
		files:  "archive*",
		source: "internal/archive nodesvc/internal/archiving nodesvc/archiveexport cmd/stead/internal/commands/archive",
	},
	"releases": {
		always: "Releases DeployWaitsForACrash SecretsStayOutOfReleases",
		files:  "release* rollbacks pipeline secrets programvariables devreleases warmpackages",
		source: "nodesvc/internal/hosting/releases internal/keysettings internal/secrets cmd/stead/internal/deploy",
	},
	"programs": {
		always: "IsolatedWithoutFlags OwnNetwork Shell UsageAndLogsOutlast",
		files:  "isolation sandbox tenants network shell usage*",
		source: "nodesvc/internal/hosting/perkey nodesvc/internal/hosting/program nodesvc/internal/hosting/network " +
			"nodesvc/internal/hosting/keyusage nodesvc/internal/hosting/keylog nodesvc/internal/supervision/process internal/exposure",
	},
	"images": {
		always: "ImageRuns",
		files:  "deployimage image* likedocker runimage",
		source: "cmd/stead/internal/image nodesvc/internal/hosting/imagefs internal/layer",
	},
	"libraries": {
		always: "Conformance Libraries RoomsMove DirectClients",
		files:  "conformance* urlrule libraries gopage readmenode readmepython stateexample room statefulrooms sessions direct*",
		source: "api/client api/js api/python nodesvc/internal/direct nodesvc/internal/state/memorystate nodesvc/internal/state/rooms",
	},
	"doctor and console": {
		always: "Doctor Console",
		files:  "doctor* failingnode faults console*",
		source: "internal/doctor internal/console cmd/stead/internal/console",
	},
	"stead dev and the manual": {
		always: "Dev Readme",
		files:  "dev devservice readme tutorial savedinput",
		source: "cmd/stead/internal/dev cmd/stead/internal/service examples docs/tutorial.md",
	},
	"upgrades": {
		files:  "upgrade",
		source: "controlplane/internal/upgrade",
	},
}
