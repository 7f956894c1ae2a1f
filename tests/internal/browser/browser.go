// Package browser opens pages in Chromium for tests, and does there what people do: read, click and type. What a test sees is the text
// on the screen, not the markup.
package browser

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/coder/websocket"
	"github.com/coder/websocket/wsjson"

	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

// messageMax is the maximum length of a message of Chromium, such as one with a screenshot.
const messageMax = 64 << 20

// Page is a page in a browser of its own, with an empty profile.
type Page struct {
	t      testing.TB
	conn   *websocket.Conn
	last   int      // number of the last command
	faults []string // what scripts have failed with, and what the browser has refused
}

// Open opens a page. The test is skipped if Chromium is not installed.
func Open(t testing.TB, url string) *Page {
	t.Helper()
	chromium, err := exec.LookPath("chromium")
	if err != nil {
		t.Skip("Chromium is not installed")
	}
	profile := t.TempDir()
	args := []string{
		"--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking", "--disable-component-update",
		"--disable-sync", "--remote-debugging-port=0", "--user-data-dir=" + profile, "about:blank",
	}
	if os.Geteuid() == 0 {
		args = append(args, "--no-sandbox") // it does not start as root without it
	}
	process := cluster.Run(t, "chromium", chromium, args...)
	p := &Page{t: t}
	wait.For(p.t, "Chromium", func() bool { return p.connect(profile) == nil })
	t.Cleanup(func() {
		_ = p.conn.CloseNow()
		process.StopOrKill() // before its profile is removed
	})
	for _, domain := range []string{"Runtime", "Log", "Page"} {
		p.call(domain+".enable", nil, nil)
	}
	p.Size(1280, 900)
	p.Go(url)
	return p
}

// connect connects to the first page of the browser with this profile.
func (p *Page) connect(profile string) error {
	active, err := os.ReadFile(filepath.Join(profile, "DevToolsActivePort"))
	if err != nil {
		return err
	}
	port, _, _ := strings.Cut(string(active), "\n")
	response, err := http.Get("http://127.0.0.1:" + port + "/json/list")
	if err != nil {
		return err
	}
	defer response.Body.Close()
	var targets []struct {
		Type string `json:"type"`
		URL  string `json:"webSocketDebuggerUrl"`
	}
	if err := json.NewDecoder(response.Body).Decode(&targets); err != nil {
		return err
	}
	for _, target := range targets {
		if target.Type == "page" {
			p.conn, _, err = websocket.Dial(p.t.Context(), target.URL, nil)
			if err == nil {
				p.conn.SetReadLimit(messageMax)
			}
			return err
		}
	}
	return fmt.Errorf("it has no page yet")
}

// message is a command, its response or an event of the DevTools protocol.
type message struct {
	ID     int             `json:"id,omitempty"`
	Method string          `json:"method,omitempty"`
	Params json.RawMessage `json:"params,omitempty"`
	Result json.RawMessage `json:"result,omitempty"`
	Error  *struct {
		Message string `json:"message"`
	} `json:"error,omitempty"`
}

// call sends a command and decodes its result. Events that arrive before the response are noted.
func (p *Page) call(method string, params, result any) {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.t.Context(), cluster.Timeout)
	defer cancel()
	encoded, err := json.Marshal(params)
	if err != nil {
		p.t.Fatal(err)
	}
	p.last++
	command := message{ID: p.last, Method: method}
	if params != nil {
		command.Params = encoded
	}
	if err := wsjson.Write(ctx, p.conn, command); err != nil {
		p.t.Fatalf("cannot send %s to Chromium: %v", method, err)
	}
	for {
		var got message
		if err := wsjson.Read(ctx, p.conn, &got); err != nil {
			p.t.Fatalf("no response of Chromium to %s: %v", method, err)
		}
		switch {
		case got.ID != command.ID:
			p.note(got)
		case got.Error != nil:
			p.t.Fatalf("%s: %s", method, got.Error.Message)
		case result != nil:
			if err := json.Unmarshal(got.Result, result); err != nil {
				p.t.Fatalf("%s: %v", method, err)
			}
			return
		default:
			return
		}
	}
}

// note keeps what an event says about a fault of the page.
func (p *Page) note(event message) {
	var params struct {
		ExceptionDetails struct {
			Text      string `json:"text"`
			Exception struct {
				Description string `json:"description"`
			} `json:"exception"`
		} `json:"exceptionDetails"`
		Entry struct {
			Source string `json:"source"`
			Level  string `json:"level"`
			Text   string `json:"text"`
		} `json:"entry"`
	}
	_ = json.Unmarshal(event.Params, &params) // other events have other fields
	switch {
	case event.Method == "Runtime.exceptionThrown":
		p.faults = append(p.faults, params.ExceptionDetails.Text+" "+params.ExceptionDetails.Exception.Description)
	case event.Method == "Log.entryAdded" && params.Entry.Level == "error" && params.Entry.Source != "network":
		p.faults = append(p.faults, params.Entry.Text)
	}
}
