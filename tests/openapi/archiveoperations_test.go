package openapi

import (
	"encoding/json"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/archive/archiveprobe"
	"github.com/stead-io/stead/internal/nodecall/jobcall"
)

// probedNode responds like a node that can use any bucket.
var probedNode = nodeResponses{
	archiveprobe.ProbeName: archiveprobe.Response{KeyID: archiveKeyID},
	archiveprobe.DropName:  archiveprobe.Dropped{ArchiveDropped: api.ArchiveDropped{Objects: 1}},
	archiveprobe.CheckName: archiveprobe.Checked{Lacks: "the bucket lacks catalog 1"},
	string(jobcall.Plan):   forEachSlot(jobcall.Result{Planned: api.RestoreCounts{Changed: 1}}),
}

const archiveKeyID = "0011223344556677"

// archiveOperations begin an archive and end it. ARCHIVE in a body is the ID of the last one.
var archiveOperations = []operation{
	{
		endpoint: "POST /v1/archive/enable", id: "enableArchive", tag: clusterTag, write: true,
		summary: "Have each node try a bucket, and then begin an archive there, or change the settings or the key of the current one." + withProgress,
		body:    api.ArchiveEnable{}, responses: responses{200: {api.TypeJSON: api.ArchiveEnabled{}, api.TypeEvents: api.KeyProgress{}}},
		codes: []api.Code{api.CodeUnsupported, api.CodeConflict, api.CodeNoNodes}, node: probedNode,
		requests: []apiRequest{
			{body: `{"url": "s3://bucket/prod", "keep": "24h"}`, status: 200},
			{body: `{"url": "s3://bucket/prod", "keep": "1h"}`, status: 400},
			{body: `{"url": "s3://ann:secret@bucket/prod"}`, status: 400},
		},
	},
	{
		endpoint: "POST /v1/nodes/{id}/archive/term", id: "beginArchiveTerm", tag: nodesTag,
		summary: "The node that was ordered to be the archiver gets the right to commit catalogs.",
		body:    api.ArchiveTermRequest{}, open: true, responses: responses{200: jsonOf(api.ArchiveTerm{})}, codes: []api.Code{api.CodeConflict},
		node: probedNode,
		requests: []apiRequest{
			{path: "/v1/nodes/n1/archive/term", body: `{"archive": "ARCHIVE"}`, status: 200},
			{path: "/v1/nodes/n2/archive/term", body: `{"archive": "ARCHIVE"}`, status: 409},
		},
	},
	{
		endpoint: "POST /v1/nodes/{id}/archive/commit", id: "commitArchive", tag: nodesTag,
		summary: "The archiver makes a catalog the current one.",
		body:    api.ArchiveCommit{}, open: true, responses: responses{200: jsonOf(api.ChangeResponse{})}, codes: []api.Code{api.CodeConflict},
		node: probedNode,
		requests: []apiRequest{
			{path: "/v1/nodes/n1/archive/commit", status: 200, body: `{"archive": "ARCHIVE", "term": 1, "catalog": {"number": 1, "name": "c"},
				"summary": {"time": "2030-01-01T00:00:00Z", "bytes": 0, "objects": 0, "incomplete": 1, "stalled": 0, "gap_count": 0}}`},
			{path: "/v1/nodes/n1/archive/commit", status: 409, body: `{"archive": "ARCHIVE", "term": 2}`},
		},
	},
	{
		endpoint: "GET /v1/nodes/{id}/archive/snapshot", id: "getArchiveSnapshot", tag: nodesTag,
		summary:   "The archiver gets a snapshot of the control plane that has only what a rebuild needs.",
		responses: responses{200: {api.TypeSnapshot: nil}}, codes: []api.Code{api.CodeConflict}, node: probedNode,
		requests: []apiRequest{{path: "/v1/nodes/n1/archive/snapshot", status: 200}, {path: "/v1/nodes/n2/archive/snapshot", status: 409}},
	},
	{
		endpoint: "GET /v1/archive", id: "getArchive", tag: clusterTag, query: []string{"consistency"},
		summary:   "Show how the archive is doing, also if there is none. Only operators see the texts of faults and problems.",
		responses: responses{200: jsonOf(api.ArchiveStatus{})}, node: probedNode, requests: []apiRequest{{status: 200}},
	},
	{
		endpoint: "POST /v1/archive/check", id: "checkArchive", tag: clusterTag,
		summary:   "Have a node look whether the bucket lists all objects of the archive, and has a rule that removes them." + withProgress,
		responses: responses{200: {api.TypeJSON: api.ArchiveCheck{}, api.TypeEvents: api.KeyProgress{}}},
		codes:     []api.Code{api.CodeUnsupported, api.CodeNoNodes}, node: probedNode, requests: []apiRequest{{status: 200}},
	},
	{
		endpoint: "POST /v1/archive/job-plan", id: "planRestoreJob", tag: jobsTag,
		summary: "Count the keys that a job with a restore would change and leave, and change nothing." + withProgress,
		body:    api.NewJob{}, responses: responses{200: {api.TypeJSON: api.JobPlan{}, api.TypeEvents: api.KeyProgress{}}},
		codes: []api.Code{api.CodeUnsupported, api.CodeConflict, api.CodeNotRestorable, api.CodeTooManyJobs}, node: probedNode,
		requests: []apiRequest{{body: `{"restore": {"before": "job:7"}, "prefix": "eu-"}`, status: 200}, {body: `{"restore": {}}`, status: 400}},
	},
	{
		endpoint: "POST /v1/archive/disable", id: "disableArchive", tag: clusterTag, write: true,
		summary:   "End the uploads. The archive stays in the bucket, as a former one.",
		responses: responses{200: jsonOf(api.ChangeResponse{})}, node: probedNode, requests: []apiRequest{{status: 200}},
	},
	{
		endpoint: "POST /v1/archive/drop", id: "dropArchive", tag: clusterTag, write: true,
		summary: "Delete a former archive of this cluster." + withProgress,
		body:    api.ArchiveDrop{}, responses: responses{200: {api.TypeJSON: api.ArchiveDropped{}, api.TypeEvents: api.KeyProgress{}}},
		codes: []api.Code{api.CodeUnsupported, api.CodeConflict, api.CodeNoNodes}, node: probedNode,
		requests: []apiRequest{{body: `{"id": "ARCHIVE"}`, status: 200}, {body: `{"id": "00000000000000a1"}`, status: 400}},
	},
	{
		endpoint: "POST /v1/backups", id: "recordBackup", tag: clusterTag,
		summary:   "Record that a backup of all slots has just been completed, for stead doctor and the metrics.",
		responses: responses{200: jsonOf(api.ChangeResponse{})}, codes: []api.Code{api.CodeUnsupported}, requests: []apiRequest{{status: 200}},
	},
}

// prepareArchiver lets n1 send a beat with the key, and returns the ID of the cluster's last archive, if it has one.
func (m member) prepareArchiver() string {
	m.send("POST", apiRequest{path: "/v1/nodes/n1/beat", body: `{"archive": {"key_id": "` + archiveKeyID + `"}}`})
	_, body := m.send("GET", apiRequest{path: "/v1/archive"})
	var status api.ArchiveStatus
	if err := json.Unmarshal(body, &status); err != nil {
		m.t.Fatalf("%v: %s", err, body)
	}
	switch {
	case status.Settings != nil:
		return status.Settings.ID
	case len(status.Former) > 0:
		return status.Former[len(status.Former)-1].ID
	}
	return ""
}
