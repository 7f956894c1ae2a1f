package main

import (
	"bufio"
	"context"
	"io"
	"log/slog"
	"net/http"
	"net/http/cookiejar"
	"strings"
	"testing"

	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/controlplane"
	"github.com/stead-io/stead/internal/testkit/authority"
	"github.com/stead-io/stead/tests/wait"
)

// TestConsole: someone with a certificate opens the printed address, and the pages get data with that certificate.
func TestConsole(t *testing.T) {
	ca := authority.New(t)
	config := controlplane.NewConfig()
	config.Name, config.Listen, config.RaftListen, config.DataDir = "c1", "127.0.0.1:0", "127.0.0.1:0", t.TempDir()
	config.Security, config.Logger = ca.Security(transport.RoleMember, "c1"), slog.New(slog.DiscardHandler)
	member, err := controlplane.Open(config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := member.Close(context.Background()); err != nil {
			t.Error(err)
		}
	})
	files := ca.Files(transport.RoleReader, "bob")
	ctx, interrupt := context.WithTimeout(t.Context(), wait.Limit)
	defer interrupt()
	command, _ := rootCommand()
	command.SetArgs([]string{"console", "--control", member.APIAddr(), "--tls-cert", files.Cert, "--tls-key", files.Key, "--tls-ca", files.CA})
	reader, stdout := io.Pipe()
	command.SetOut(stdout)
	command.SetErr(io.Discard)
	ended := make(chan error, 1)
	go func() {
		err := command.ExecuteContext(ctx)
		_ = stdout.CloseWithError(err)
		ended <- err
	}()
	output := bufio.NewReader(reader)
	printed, err := output.ReadString('\n')
	if err != nil {
		t.Fatal(err)
	}
	go func() { _, _ = io.Copy(io.Discard, output) }() // ends with the command
	jar, err := cookiejar.New(nil)
	if err != nil {
		t.Fatal(err)
	}
	browser := &http.Client{Jar: jar, Transport: &http.Transport{DisableKeepAlives: true}}
	page, err := browser.Get(strings.TrimSpace(printed))
	if err != nil {
		t.Fatal(err)
	}
	_ = page.Body.Close()
	data, err := browser.Get(page.Request.URL.JoinPath("../v1/whoami").String())
	if err != nil {
		t.Fatal(err)
	}
	defer data.Body.Close()
	caller, err := io.ReadAll(data.Body)
	if want := `{"role":"reader","name":"bob","authenticated":true,"may_change":false}`; err != nil || strings.TrimSpace(string(caller)) != want {
		t.Errorf("%s shows %q, %v, want %s", page.Request.URL, caller, err, want)
	}
	interrupt()
	if err := <-ended; err != nil {
		t.Errorf("after Ctrl-C: %v", err)
	}
}
