package main

// wordsCase is the arguments of a command, and words that it then prints.
type wordsCase struct{ arguments, words string }

// stillRuns is what commands say of the changes of startAgreeingCluster.
const stillRuns = "; the change has moved 80 of 85 slots so far"

// wordsOfCommands has what each command says that changes something. A key, node or member may be named "list". The commands run in
// alphabetical order, in one directory.
var wordsOfCommands = map[string][]wordsCase{
	"alarms delete":    {{"list mail", "deleted  1 alarm"}},
	"alarms pause":     {{"list", `paused  key "list"`}},
	"alarms replay":    {{"list mail", "replayed  1 alarm"}},
	"alarms resume":    {{"list", `resumed  key "list"`}},
	"archive disable":  {{"", "disabled the archive"}},
	"archive drop":     {{"a1 --yes", "dropped  a1"}},
	"archive enable":   {{"file:///archive --no-wait", "enabled  file:///archive/a1"}},
	"archive keygen":   {{"archive.key", "created key"}},
	"cluster set":      {{"no-key=any", "set no-key=any\n"}, {"replicas=3", "set replicas=3" + stillRuns}},
	"cluster transfer": {{"c2", "member c1 is the leader"}}, // c2 has not won
	"domains add":      {{"acme.example", "added host acme.example"}},
	"domains remove":   {{"acme.example", "removed  acme.example"}},
	"jobs cancel":      {{"4", "job 4 is cancelled"}},
	"jobs pause":       {{"3", "job 3 is paused"}},
	"jobs resume":      {{"3", "job 3 is running"}},
	"jobs retry":       {{"3", "job 3 is running"}},
	"keys copy":        {{"list acme", "copied list to acme"}},
	"keys create":      {{"list", "created  list"}},
	"keys delete":      {{"list --yes", "deleted  list"}},
	"keys each":        {{"POST /migrate --no-wait", "job 3 has started"}},
	"keys limit":       {{"list --rate 5", "changed the limits of key list"}, {"--default --rate 5", "changed the default limits"}},
	"keys pin":         {{"list --node n1", "key list is pinned to n1"}},
	"keys restart":     {{"list", "restarted  list"}},
	"keys resume":      {{"list", "resumed key list"}, {"--all", "resumed all suspended keys"}},
	"keys rm":          {{"list app.log --yes", "removed 1 file with"}},
	"keys set":         {{"list --env A=b", "set  list"}},
	"keys suspend": {
		{"list", "suspended key list"}, {"list --actor unconfirmed", "recorded the suspension of key list"},
		{"list --actor repeating", "key list was already suspended"},
	},
	"keys unpin":        {{"list", "key list is not pinned"}},
	"members add":       {{"c1", "member c1 has a vote"}, {"c4 --no-wait", "requested member c4; it has no vote yet"}},
	"members remove":    {{"c2", "c2  removed"}},
	"members replace":   {{"c2 c4 --no-wait", "requested member c4; it has no vote yet"}},
	"members transfer":  {{"list", "member c1 is the leader"}},
	"nodes drain":       {{"list --no-wait", "began to drain list" + stillRuns}},
	"nodes evict":       {{"n1", "began to evict n1" + stillRuns}},
	"nodes maintenance": {{"list --for 15m", "put list into maintenance for 15m"}, {"list --end", "ended the maintenance of list"}},
	"nodes remove":      {{"list", "removed node list" + stillRuns}},
	"nodes undrain":     {{"list", "list may hold slots again" + stillRuns}},
	"nodes weight":      {{"list 3", "set the weight of list to 3" + stillRuns}},
	"pki init":          {{"", "created a CA in pki"}},
	"pki issue":         {{"node list", "created a certificate for node list"}, {"intermediate c1", "created an intermediate for member c1"}},
	"proxies dismiss":   {{"list", "dismissed proxy list"}},
	"ring cancel":       {{"c12", "cancelled c12\n"}},
	"ring plan":         {{"--add n9 --apply", "applied the plan" + stillRuns}},
	"ring rebalance":    {{"", "began to rebalance the ring" + stillRuns}},
	"ring rollback":     {{"11", "applied the plan" + stillRuns}},
	"services add":      {{"list --route /list", "added  list  /list"}},
	"services free":     {{"list", "freed  list  /list"}},
	"services remove":   {{"list", "removed  list  /list"}},
	"slots force":       {{"5 --node list --yes", "made list the only replica of slot 5"}},
	"slots move":        {{"5 --node n1", "applied the plan" + stillRuns}},
	"tokens create":     {{"list --role tenants", "created token list"}},
	"tokens revoke":     {{"list", "revoked  list"}},
}

// wordsInSource has the commands that need real nodes, members or machines, which tests/e2e and tests/install have. Here their words are
// only looked up in a file below internal.
var wordsInSource = map[string]struct{ file, words string }{
	"archive rebuild":   {"commands/archive/archiverebuildoutput.go", `"rebuilt"`},
	"archive restore":   {"commands/archive/archiverestoreoutput.go", `"restored"`},
	"archive rotate":    {"commands/archive/archiverotate.go", "have key %s"},
	"backup":            {"commands/backups/backup.go", `"backed up"`},
	"control recover":   {"commands/servers/controlrecover.go", "recovered cluster %s"},
	"deploy":            {"commands/programs/programsrollout.go", "release %d of %s: %s"},
	"import":            {"commands/importexport/import.go", `"imported"`},
	"keys put-back":     {"commands/keys/kept/keysputback.go", `"put back "`},
	"nodes sync":        {"commands/nodes/nodessync.go", `"added"`},
	"programs default":  {"commands/programs/programs.go", `"new keys get "`},
	"programs promote":  {"commands/programs/programsrollout.go", "release %d of %s: %s"},
	"programs prune":    {"commands/programs/programsprune.go", `"removed "`},
	"programs rollback": {"commands/programs/programsrollout.go", `"rolled back"`},
	"restore":           {"commands/backups/restore.go", `"restored"`},
	"setup apply":       {"setup/steps.go", "[%d/%d] %s"},
	"setup files":       {"commands/setup/setup.go", "wrote the files of %s"},
	"setup init":        {"commands/setup/setupinit.go", "wrote %s and %s"},
	"slots check":       {"commands/slots/slotscheck.go", "all replicas have the same state"},
	"snapshot restore":  {"commands/snapshot/snapshotrestore.go", "replaced the control plane's state"},
}

// withoutWords says why the other commands have no words, although they are no connection.ReadingCommands.
var withoutWords = map[string]string{
	"archive drill":    "it compares",
	"console":          "it serves",
	"dev":              "it serves",
	"jobs wait":        "it waits",
	"keys exec":        "the output is that of the command that it runs",
	"keys settings":    "it reads",
	"simulate":         "it computes",
	"snapshot inspect": "it reads a file",
	"version":          "it reads",
}
