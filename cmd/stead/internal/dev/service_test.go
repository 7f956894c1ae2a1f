package dev

import (
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
)

func TestServiceArguments(t *testing.T) {
	node := processSpec{id: "n2", service: "127.0.0.1:8002", data: "/d/n2-data"}
	f := func(service Service, want string) {
		t.Helper()
		if got := output.ShellLine(service.arguments(node, []string{"--id", "n2"})); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
	const common = "sidecar --id n2 --upstream 127.0.0.1:8002 --health= --command-stop-timeout 5s "
	f(Service{Command: []string{"app", "{port}", "--dir={data}/x", "{id}", "{key}"}}, common+"-- app 8002 --dir=/d/n2-data/x n2 '{key}'")
	f(Service{Command: []string{"app"}, SQLite: "{key}/*.db", MemoryState: true, WarmReplicas: true}, common+"--sqlite '/d/n2-data/{key}/*.db' --memory-state --warm-replicas -- app")
	f(Service{Command: []string{"app"}, SQLite: "db/{key}.db", Local: []string{"*.log", "{data}/tmp"}, Caches: new(true), MoveGrace: new(time.Duration)},
		common+"--sqlite '/d/n2-data/db/{key}.db' '--local=*.log' --local=/d/n2-data/tmp --caches=true --move-grace=0s -- app")
	f(Service{Command: []string{"app"}, SQLite: "{data}/{key}.db"}, common+"--sqlite '/d/n2-data/{key}.db' -- app")
	f(Service{Command: []string{"app"}, SQLite: "/srv/{id}/{key}.db"}, common+"--sqlite '/srv/n2/{key}.db' -- app")
	f(Service{Command: []string{"app"}, HealthPath: "/up", Hooks: true}, strings.Replace(common, "--health=", "--health=/up", 1)+"--hooks -- app")
	f(Service{Command: []string{"app"}, MoveWhenIdle: time.Minute, MoveWaitMax: time.Hour}, common+"--move-when-idle=1m0s --move-wait-max=1h0m0s -- app")
	if got := fmt.Sprint(Service{}.environment(node)); got != "[PORT=8002 DATA=/d/n2-data STEAD_ID=n2]" {
		t.Errorf("the environment is %s", got)
	}
}

func TestServiceValidate(t *testing.T) {
	f := func(service Service, state api.State, want string) {
		t.Helper()
		config := Config{Members: 1, Nodes: 3, State: state, Replicas: 1, Service: service}
		if got := fmt.Sprint(config.Validate()); !strings.Contains(got, want) {
			t.Errorf("%+v with state %s: %s, want %s", service, state, got, want)
		}
	}
	command := []string{"app"}
	f(Service{Command: command}, api.StateNone, "<nil>")
	f(Service{Command: command}, api.StateManaged, "managed needs the service's databases")
	f(Service{Command: command}, api.StateHooks, "hooks does not fit the service, whose state is none")
	f(Service{Command: command, Hooks: true}, api.StateHooks, "<nil>")
	f(Service{Command: command, MoveWhenIdle: time.Minute}, api.StateHooks, "<nil>")
	f(Service{Command: command, SQLite: "{key}.db"}, api.StateManaged, "<nil>")
	f(Service{Command: command, SQLite: "{key}.db"}, api.StateNone, "none does not fit the service, whose state is managed")
	f(Service{Command: command, MemoryState: true, Hooks: true}, api.StateManaged, "either replicated or moved by hooks")
	f(Service{Command: command, SQLite: "/srv/{key}.db"}, api.StateManaged, "all nodes would have the same files")
	f(Service{Command: command, SQLite: "/srv/{id}/{key}.db"}, api.StateManaged, "<nil>")
	f(Service{Command: command, SQLite: "x.db"}, api.StateManaged, `pattern "x.db" must have {key} once`)
	f(Service{Command: command, Caches: new(true)}, api.StateNone, "need the service's databases")
	f(Service{Command: []string{""}}, api.StateNone, "has no name")
}

func TestHints(t *testing.T) {
	f := func(service Service, port, data bool) {
		t.Helper()
		if got := service.portHint() != ""; got != port {
			t.Errorf("%+v: a hint about the port: %t", service, got)
		}
		if got := service.dataHint() != ""; got != data {
			t.Errorf("%+v: a hint about the directory: %t", service, got)
		}
	}
	f(Service{}, false, false)
	f(Service{Command: []string{"app"}}, true, false)
	f(Service{Command: []string{"app"}, SQLite: "x"}, true, true)
	f(Service{Command: []string{"app", "--port={port}", "{data}"}, SQLite: "x"}, false, false)
}

func TestServiceFromStartToEnd(t *testing.T) {
	config, out := testConfig(t, "")
	config.Service, config.State, config.Replicas, config.Nodes = Service{Command: []string{os.Args[0], "it's"}}, api.StateNone, 1, 2
	cluster, err := Open(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	node := cluster.Summary().Nodes[1]
	if node.Service == nil || node.Service.Address == cluster.Summary().Nodes[0].Service.Address {
		t.Fatalf("the nodes are %+v", cluster.Summary().Nodes)
	}
	if info, err := os.Stat(node.Service.Data); err != nil || !info.IsDir() {
		t.Errorf("the directory of the service: %v", err)
	}
	if err := syscall.Kill(node.PID, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	dir, _ := os.Getwd()
	_, port, _ := strings.Cut(node.Service.Address, ":")
	out.await(t, fmt.Sprintf("to restart it: cd %s && PORT=%s DATA=%s STEAD_ID=n2 %s sidecar --id n2 ", dir, port, node.Service.Data, config.Executable))
	out.await(t, ` -- `+os.Args[0]+` 'it'\''s'`)
	if err := cluster.Close(t.Context()); err != nil {
		t.Error(err)
	}
}

// TestUnknownCommand: no process is started.
func TestUnknownCommand(t *testing.T) {
	config, _ := testConfig(t, "")
	config.Service, config.State, config.Replicas = Service{Command: []string{"/does/not/exist"}}, api.StateNone, 1
	if _, err := Open(t.Context(), config); err == nil || !strings.Contains(err.Error(), "cannot start the service: ") {
		t.Errorf("got %v", err)
	}
	if logs, _ := os.ReadDir(config.DataDir); len(logs) > 0 {
		t.Errorf("there is %v", logs)
	}
}

// TestOtherState: the directory of a cluster with another kind of state cannot be used.
func TestOtherState(t *testing.T) {
	config, _ := testConfig(t, "")
	config.Service, config.State = Service{Command: []string{os.Args[0]}, MemoryState: true}, api.StateManaged
	if _, err := Open(t.Context(), config); err == nil || !strings.Contains(err.Error(), "its cluster has state none, and the service needs managed") {
		t.Errorf("got %v", err)
	}
}
