//go:build e2e && linux

package kubernetes

import (
	"fmt"
	"io"
	"io/fs"
	"iter"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
)

// TestChart: the chart renders valid objects that fit together, whatever values people choose.
func TestChart(t *testing.T) {
	needHelm(t)
	if _, err := helm("lint", "--strict", chartDir); err != nil {
		t.Error(err)
	}
	const ownService = "service.image=example.com/notes:1,service.command={python3,app.py}"
	f := func(values string, workloads ...string) {
		t.Helper()
		r, err := render(values)
		if err != nil {
			t.Error(err)
			return
		}
		checkReferences(t, values, r)
		found := slices.Sorted(maps.Keys(r.templates()))
		found = slices.DeleteFunc(found, func(name string) bool { return strings.HasPrefix(name, "stead-certificates") })
		if !slices.Equal(found, workloads) {
			t.Errorf("%s: workloads %v", values, found)
		}
	}
	all := []string{"stead-control", "stead-node", "stead-proxy"}
	f("", all...)
	f("tls.enabled=false,control.replicas=1,nodes.replicas=1,cluster.replicas=1", all...)
	f("nodes.replicas=0", all...)
	f("nodes.replicas=1", all...)
	f("tls.issuer.name=ca,tls.issuer.kind=ClusterIssuer", all...)
	f(ownService+`,service.sqlite=/data/{key}.db,service.health=/healthz,service.env[0].name=A,service.env[0].value=b`, all...)
	f(ownService+",cluster.state=none,tls.issuer.name=ca,service.securityContext.runAsUser=1000", all...)
	f(ownService+",service.perKey=true,nodes.args={--confine},service.env[0].name=A,service.env[0].value=b", all...)
	f(ownService+",cluster.state=hooks,tls.enabled=false", all...)
	f(ownService+",cluster.state=hooks,nodes.args={--move-when-idle=2m}", all...)
	f("proxies.replicas=null,proxies.tlsSecret=shop,proxies.errorPages=pages,proxies.service.type=LoadBalancer,proxies.service.annotations.a=b", all...)
	f("cluster.service=shop,cluster.keys={header:X-Tenant,path:/a},nodes.storageClass=fast,control.storageClass=slow,nodes.pod.nodeSelector.disk=ssd", all...)
	f("sync.service=web:http,cluster.state=none,tls.enabled=false,sync.args={--check=/healthz}", "stead-control", "stead-proxy", "stead-sync")
	f("sync.service=web,cluster.state=none,tls.issuer.name=ca", "stead-control", "stead-proxy", "stead-sync")
	f("sync=null", all...)

	refused := func(values, want string) {
		t.Helper()
		if _, err := render(values); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", values, err, want)
		}
	}
	refused("nodes.replica=3", "replica")
	refused("sync.service=web,tls.enabled=false", "needs cluster.state none")
	refused("sync.service=web,cluster.state=none", "needs tls.enabled false")
	refused("cluster.slots=5000", "65536")
	refused("cluster.groups=-1", "groups")
	refused("control.replicas=2", "/control/replicas")
	refused("service.image=example.com/notes:1,service.sqlite=/data/{key}.db", "service.command is needed")
	refused(ownService, "set service.sqlite")
	refused("service.perKey=true", "service.perKey needs service.image")
	refused(ownService+",service.perKey=true", "must be isolated")
	refused("cluster.state=hooks", "set service.image")
	refused("nodes.replicas=1,cluster.replicas=2", "1 nodes cannot hold 2 replicas")
}

// TestSettingsForImages has those of the manual for sandboxes and images. Each must reach the nodes' pods.
func TestSettingsForImages(t *testing.T) {
	needHelm(t)
	r, err := render("service.image=example.com/notes:1,service.command={app},service.perKey=true,nodes.args={--sandbox,--allow-deploy}," +
		"nodes.pod.hostUsers=false,service.securityContext.procMount=Unmasked," +
		"service.securityContext.seccompProfile.type=Unconfined,service.securityContext.appArmorProfile.type=Unconfined")
	if err != nil {
		t.Fatal(err)
	}
	pod := r.statefulSets["stead-node"].Spec.Template.Spec
	if pod.HostUsers == nil || *pod.HostUsers {
		t.Error("the pod has the machine's users")
	}
	sidecar := pod.Containers[0]
	if !slices.Contains(slices.Concat(sidecar.Command, sidecar.Args), "--sandbox") {
		t.Fatalf("the first container runs %q", sidecar.Args)
	}
	if c := sidecar.SecurityContext; *c.ProcMount != "Unmasked" || c.SeccompProfile.Type != "Unconfined" || c.AppArmorProfile.Type != "Unconfined" {
		t.Errorf("the sidecar has %v", c)
	}
}

// TestNamesFit: Kubernetes accepts the names of all objects, up to the longest name of a release that Helm allows.
func TestNamesFit(t *testing.T) {
	needHelm(t)
	for _, length := range []int{33, 34, 38, 39, 53} {
		output, err := helm("template", strings.Repeat("a", length), chartDir)
		if err != nil {
			t.Fatal(err)
		}
		r, err := decode(output)
		if err != nil {
			t.Fatal(err)
		}
		f := func(kind string, names iter.Seq[string], limit int) {
			t.Helper()
			for name := range names {
				if len(name) > limit {
					t.Errorf("the %s %s has %d characters, at most %d work", kind, name, len(name), limit)
				}
			}
		}
		f("CronJob", maps.Keys(r.cronJobs), 52)
		f("StatefulSet", maps.Keys(r.statefulSets), 52) // a label of its pods adds a hash
		f("Job", maps.Keys(r.jobs), 63)
		f("Service", maps.Keys(r.services), 63)
		checkReferences(t, "a long name", r)
	}
}

// TestLongNameStays: a release that an earlier chart has installed with a name of 45 characters keeps its volumes.
func TestLongNameStays(t *testing.T) {
	name := strings.Repeat("a", 45)
	existing := map[string]string{"earlier/statefulsets/" + name + "-control": `{"apiVersion": "apps/v1", "kind": "StatefulSet"}`}
	expectHelper(t, "stead.name", existing, name, name, "--namespace=earlier", "--dry-run=server")
	expectHelper(t, "stead.name", existing, name[:44], name, "--namespace=new", "--dry-run=server")
}

func TestOnlyNewInstallationsKeepDeletedFilesLonger(t *testing.T) {
	const set = `{"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {%s}}`
	existing := map[string]string{
		"new/statefulsets":                `{"apiVersion": "apps/v1", "kind": "StatefulSetList", "items": []}`,
		"earlier/statefulsets/stead-node": fmt.Sprintf(set, ""),
		"later/statefulsets/stead-node":   fmt.Sprintf(set, `"annotations": {"stead.io/keep-deleted": "1h"}`),
	}
	f := func(flags, want string) {
		t.Helper()
		expectHelper(t, "stead.keepDeleted", existing, want, strings.Fields("stead "+flags)...)
	}
	f("--namespace=new --dry-run=server", "1h")
	f("--namespace=later --dry-run=server --is-upgrade", "1h")
	f("--namespace=earlier --dry-run=server --is-upgrade", "")
	f("--namespace=earlier", "")
}

func TestOnlyNewInstallationsKeepProgramsAwakeLonger(t *testing.T) {
	const set = `{"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"annotations": {%s}}}`
	existing := map[string]string{
		"new/statefulsets":                `{"apiVersion": "apps/v1", "kind": "StatefulSetList", "items": []}`,
		"earlier/statefulsets/stead-node": fmt.Sprintf(set, `"stead.io/keep-deleted": "1h"`),
		"later/statefulsets/stead-node":   fmt.Sprintf(set, `"stead.io/idle": "10m"`),
	}
	f := func(flags, want string) {
		t.Helper()
		expectHelper(t, "stead.idle", existing, want, strings.Fields("stead --dry-run=server "+flags)...)
	}
	f("--namespace=new", "10m")
	f("--namespace=later --is-upgrade", "10m")
	f("--namespace=earlier --is-upgrade", "")
}

// expectHelper renders a helper of the chart beside a server that has some StatefulSets. args are those of helm template, except the chart.
func expectHelper(t *testing.T, helper string, existing map[string]string, want string, args ...string) {
	t.Helper()
	needHelm(t)
	object := fmt.Sprintf(`{apiVersion: apps/v1, kind: StatefulSet, metadata: {name: is-{{ include %q . }}-here}}`, helper)
	responses := map[string]string{
		"/version": `{"major": "1", "minor": "33", "gitVersion": "v1.33.0"}`,
		"/api":     `{"versions": []}`,
		"/apis": `{"groups": [{"name": "apps", "versions": [{"groupVersion": "apps/v1", "version": "v1"}]},
			{"name": "networking.k8s.io", "versions": [{"groupVersion": "networking.k8s.io/v1", "version": "v1"}]}]}`,
		"/apis/networking.k8s.io/v1": `{"groupVersion": "networking.k8s.io/v1", "resources": [{"name": "networkpolicies", "kind": "NetworkPolicy", "namespaced": true}]}`,
		"/apis/apps/v1":              `{"groupVersion": "apps/v1", "resources": [{"name": "statefulsets", "kind": "StatefulSet", "namespaced": true}]}`,
	}
	for path, body := range existing {
		responses["/apis/apps/v1/namespaces/"+path] = body
		responses["/apis/networking.k8s.io/v1/namespaces/"+path] = body
	}
	kubernetes := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, found := responses[r.URL.Path]
		if w.Header().Set("Content-Type", "application/json"); !found {
			w.WriteHeader(http.StatusNotFound)
		}
		_, _ = io.WriteString(w, body)
	}))
	defer kubernetes.Close()
	chart := t.TempDir() // with one object, because the server knows no other kind
	own := os.DirFS(chartDir)
	description, _ := fs.ReadFile(own, "Chart.yaml")
	helpers, _ := fs.ReadFile(own, "templates/_helpers.tpl")
	if err := os.CopyFS(chart, fstest.MapFS{
		"Chart.yaml": {Data: description}, "templates/_helpers.tpl": {Data: helpers}, "templates/control.yaml": {Data: []byte(object)},
	}); err != nil {
		t.Fatal(err)
	}
	common := []string{chart, "--disable-openapi-validation", "--take-ownership", "--kube-apiserver", kubernetes.URL, "--kubeconfig", os.DevNull}
	output, err := helm(slices.Concat([]string{"template"}, args, common)...)
	if err != nil || !strings.Contains(string(output), "is-"+want+"-here") {
		t.Errorf("%s with %v: got %s, %v, want %q", helper, args, output, err, want)
	}
}

// checkReferences checks what the API does not: names that objects use for each other.
func checkReferences(t *testing.T, values string, r *rendered) {
	t.Helper()
	for name, template := range r.templates() {
		spec := template.Spec
		if account := spec.ServiceAccountName; account != "" && r.accounts[account] == nil {
			t.Errorf("%s: %s has an unknown service account %s", values, name, account)
		}
		volumes := map[string]bool{}
		for _, volume := range spec.Volumes {
			volumes[volume.Name] = true
		}
		if set := r.statefulSets[name]; set != nil {
			for _, claim := range set.Spec.VolumeClaimTemplates {
				volumes[claim.Name] = true
			}
			if r.services[set.Spec.ServiceName] == nil {
				t.Errorf("%s: %s has an unknown Service %s", values, name, set.Spec.ServiceName)
			}
		}
		for _, container := range slices.Concat(spec.InitContainers, spec.Containers) {
			for _, mount := range container.VolumeMounts {
				if !volumes[mount.Name] {
					t.Errorf("%s: %s has no volume %s", values, name, mount.Name)
				}
			}
			checkRestricted(t, values+": "+name, spec, container)
		}
	}
	for name, budget := range r.budgets {
		selector := labels.SelectorFromSet(budget.Spec.Selector.MatchLabels)
		if !selector.Matches(labels.Set(r.templates()[name].Labels)) {
			t.Errorf("%s: the disruption budget %s is for no pod", values, name)
		}
	}
}

// checkRestricted checks the rules of the Pod Security Standard "restricted", and that the root file system is read-only.
func checkRestricted(t *testing.T, name string, pod corev1.PodSpec, container corev1.Container) {
	t.Helper()
	general, own := pod.SecurityContext, container.SecurityContext
	if !*general.RunAsNonRoot || general.SeccompProfile.Type != corev1.SeccompProfileTypeRuntimeDefault ||
		*own.AllowPrivilegeEscalation || !*own.ReadOnlyRootFilesystem || !slices.Contains(own.Capabilities.Drop, "ALL") {
		t.Errorf("%s may do too much: %v, %v", name, general, own)
	}
}
