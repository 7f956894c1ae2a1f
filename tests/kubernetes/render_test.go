//go:build e2e && linux

package kubernetes

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	strictjson "sigs.k8s.io/json"
	"sigs.k8s.io/yaml"
)

const (
	chartDir = "../../docs/kubernetes/stead"
	release  = "stead"
)

// rendered is what the chart makes of its values, by the names of the objects.
type rendered struct {
	services     map[string]*corev1.Service
	accounts     map[string]*corev1.ServiceAccount
	statefulSets map[string]*appsv1.StatefulSet
	deployments  map[string]*appsv1.Deployment
	jobs         map[string]*batchv1.Job
	cronJobs     map[string]*batchv1.CronJob
	budgets      map[string]*policyv1.PodDisruptionBudget
	roles        map[string]*rbacv1.Role
	bindings     map[string]*rbacv1.RoleBinding
	policies     map[string]*networkingv1.NetworkPolicy
}

// needHelm skips a test if Helm is not installed.
func needHelm(t *testing.T) {
	t.Helper()
	if _, err := exec.LookPath("helm"); err != nil {
		t.Skip("the chart is not tested: helm is not installed; .ci/run installs it")
	}
}

func helm(args ...string) ([]byte, error) {
	var stdout, stderr bytes.Buffer
	command := exec.Command("helm", args...)
	command.Stdout, command.Stderr = &stdout, &stderr
	if err := command.Run(); err != nil {
		return nil, fmt.Errorf("helm %s: %w\n%s%s", strings.Join(args, " "), err, stdout.Bytes(), stderr.Bytes())
	}
	return stdout.Bytes(), nil
}

// render renders the chart with some values, each like name=value.
func render(values ...string) (*rendered, error) { return renderAs(release, values...) }

// renderAs is render for a release with another name.
func renderAs(name string, values ...string) (*rendered, error) {
	args := []string{"template", name, chartDir}
	for _, value := range values {
		args = append(args, "--set", value)
	}
	output, err := helm(args...)
	if err != nil {
		return nil, err
	}
	return decode(output)
}

// renderWithHelper renders the chart with another definition of a helper, such as one that looks at the cluster.
func renderWithHelper(t *testing.T, definition, values string) *rendered {
	t.Helper()
	chart := t.TempDir()
	if err := os.CopyFS(chart, os.DirFS(chartDir)); err != nil {
		t.Fatal(err)
	}
	// Of two definitions, Helm uses the one whose file sorts first.
	if err := os.WriteFile(chart+"/templates/_first.tpl", []byte(definition), 0o644); err != nil {
		t.Fatal(err)
	}
	output, err := helm("template", release, chart, "--set", values)
	if err != nil {
		t.Fatal(err)
	}
	r, err := decode(output)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// decode decodes objects as strictly as the API does with --validate=strict.
func decode(documents []byte) (*rendered, error) {
	r := &rendered{}
	for document := range bytes.SplitSeq(documents, []byte("\n---\n")) {
		content, err := yaml.YAMLToJSONStrict(document)
		if err != nil {
			return nil, err
		}
		var object struct{ Kind, APIVersion string }
		if err := yaml.Unmarshal(content, &object); err != nil {
			return nil, err
		}
		switch object.APIVersion + " " + object.Kind {
		case " ":
			continue // only comments
		case "v1 Service":
			err = add(&r.services, content)
		case "v1 ServiceAccount":
			err = add(&r.accounts, content)
		case "apps/v1 StatefulSet":
			err = add(&r.statefulSets, content)
		case "apps/v1 Deployment":
			err = add(&r.deployments, content)
		case "batch/v1 Job":
			err = add(&r.jobs, content)
		case "batch/v1 CronJob":
			err = add(&r.cronJobs, content)
		case "policy/v1 PodDisruptionBudget":
			err = add(&r.budgets, content)
		case "rbac.authorization.k8s.io/v1 Role":
			err = add(&r.roles, content)
		case "rbac.authorization.k8s.io/v1 RoleBinding":
			err = add(&r.bindings, content)
		case "networking.k8s.io/v1 NetworkPolicy":
			err = add(&r.policies, content)
		default:
			err = errors.New("the test does not know this kind")
		}
		if err != nil {
			return nil, fmt.Errorf("%s %s: %w\n%s", object.APIVersion, object.Kind, err, document)
		}
	}
	return r, nil
}

// add decodes an object, and adds it to those of its kind.
func add[T any, P interface {
	*T
	GetName() string
}](objects *map[string]P, content []byte) error {
	object := P(new(T))
	strict, err := strictjson.UnmarshalStrict(content, object)
	if err := errors.Join(append(strict, err)...); err != nil {
		return err
	}
	if *objects == nil {
		*objects = make(map[string]P)
	}
	if (*objects)[object.GetName()] != nil {
		return errors.New("there are two of this name")
	}
	(*objects)[object.GetName()] = object
	return nil
}

// with returns the objects of two releases.
func (r *rendered) with(other *rendered) *rendered {
	return &rendered{
		union(r.services, other.services), union(r.accounts, other.accounts), union(r.statefulSets, other.statefulSets),
		union(r.deployments, other.deployments), union(r.jobs, other.jobs), union(r.cronJobs, other.cronJobs), union(r.budgets, other.budgets),
		union(r.roles, other.roles), union(r.bindings, other.bindings), union(r.policies, other.policies),
	}
}

func union[T any](a, b map[string]T) map[string]T {
	both := map[string]T{}
	maps.Copy(both, a)
	maps.Copy(both, b)
	return both
}

// templates returns the pods' templates of all workloads.
func (r *rendered) templates() map[string]corev1.PodTemplateSpec {
	found := make(map[string]corev1.PodTemplateSpec)
	for name, set := range r.statefulSets {
		found[name] = set.Spec.Template
	}
	for name, deployment := range r.deployments {
		found[name] = deployment.Spec.Template
	}
	for name, job := range r.jobs {
		found[name] = job.Spec.Template
	}
	for name, job := range r.cronJobs {
		found[name] = job.Spec.JobTemplate.Spec.Template
	}
	return found
}
