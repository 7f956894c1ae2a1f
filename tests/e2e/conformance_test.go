//go:build e2e

package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"strconv"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/internal/conformance"
	"github.com/stead-io/stead/tests/tier"
)

// conformanceKeys has each kind of key rule except url, which applies to every request.
var conformanceKeys = []string{
	"header:X-Shard-Key", "path:/kv/{key}", "path:/tenants/{key}/", "path:/files/{key...}", "query:tenant", "cookie:tenant", "host:{key}.example.com", "json:/user/id",
}

// conformanceRequest is a request whose response must be the same whichever way it takes.
type conformanceRequest struct {
	name    string
	request conformance.Request
	status  int
	code    api.Code // of a problem
}

func get(url string, headers ...string) conformance.Request {
	return conformance.Request{Method: http.MethodGet, URL: url, Headers: fieldsOf(headers)}
}

func post(body []byte, url string, headers ...string) conformance.Request {
	return conformance.Request{Method: http.MethodPost, URL: url, Body: body, Headers: fieldsOf(headers)}
}

func stream(body []byte, url string, headers ...string) conformance.Request {
	request := post(body, url, headers...)
	request.Stream = true
	return request
}

func fieldsOf(pairs []string) map[string]string {
	fields := make(map[string]string)
	for i := 0; i < len(pairs); i += 2 {
		fields[pairs[i]] = pairs[i+1]
	}
	return fields
}

func user(id string) []byte { return []byte(`{"user":{"id":` + id + `}}`) }

func conformanceRequests() []conformanceRequest {
	const isJSON = "application/json"
	long := strings.Repeat("k", api.KeyLengthMax)
	bytesOf := func(size int) []byte { return bytes.Repeat([]byte("stead"), size/5+1)[:size] }
	return []conformanceRequest{
		{"header", get("http://svc/x", "X-Shard-Key", "acme"), 200, ""},
		{"header of 1024 bytes", get("http://svc/x", "X-Shard-Key", long), 200, ""},
		{"header that is too long", get("http://svc/x", "X-Shard-Key", long+"k"), 400, api.CodeBadKey},
		{"header with a similar name", get("http://svc/x", "X_Shard_Key", "acme"), 400, api.CodeBadKey},
		{"header before the path", get("http://svc/kv/b", "X-Shard-Key", "a"), 200, ""},
		{"path", get("http://svc/kv/a%20b?x=%20"), 200, ""},
		{"path with an encoded slash", get("http://svc/kv/a%2Fb"), 200, ""},
		{"path with a letter outside ASCII", get("http://svc/kv/%C3%BC"), 200, ""},
		{"path below a key", get("http://svc/tenants/acme/orders/7"), 200, ""},
		{"path below an ambiguous key", get("http://svc/tenants/a%2Fb/orders"), 400, api.CodeBadKey},
		{"path with a servlet's session", get("http://svc/tenants/acme;jsessionid=0A1B"), 400, api.CodeBadKey},
		{"path with an encoded semicolon", get("http://svc/tenants/acme%3Bjsessionid=0A1B"), 200, ""},
		{"rest of the path", get("http://svc/files/a/b/c.txt"), 200, ""},
		{"query", get("http://svc/x?a=1&tenant=a%2Bb+c"), 200, ""},
		{"query, twice", get("http://svc/x?tenant=a&tenant=b"), 400, api.CodeBadKey},
		{"empty query", get("http://svc/x?tenant="), 400, api.CodeBadKey},
		{"cookie", get("http://svc/x", "Cookie", "a=b; tenant=acme"), 200, ""},
		{"cookie, twice", get("http://svc/x", "Cookie", "tenant=a; tenant=b"), 400, api.CodeBadKey},
		{"host", get("http://acme.example.com/x"), 200, ""},
		{"host with a port", get("http://acme.example.com:8080/x"), 200, ""},
		{"body", post(user(`"b c"`), "http://svc/x", "Content-Type", isJSON), 200, ""},
		{"body with a number", post(user("7"), "http://svc/x", "Content-Type", isJSON), 200, ""},
		{"body, streamed", stream(user("7"), "http://svc/x", "Content-Type", isJSON), 200, ""},
		{"body with a fraction", post(user("7.5"), "http://svc/x", "Content-Type", isJSON), 400, api.CodeBadKey},
		{"body that is no JSON", post([]byte("{"), "http://svc/x", "Content-Type", isJSON), 400, api.CodeBadKey},
		{"body that is too long for a key", post(bytesOf(1<<20), "http://svc/x", "Content-Type", isJSON), 413, api.CodeTooLarge},
		{"alarms", get("http://svc/.stead/alarms?key=a%20b"), 200, ""},
		{"alarms, with a key in another place", get("http://svc/.stead/alarms/x?key=a", "X-Shard-Key", "acme"), 200, ""},
		{"alarm, whose body is not for key rules", post(user("7"), "http://svc/.stead/alarms/x?key=a", "Content-Type", isJSON), 200, ""},
		{"alarm without a key", post(user("7"), "http://svc/.stead/alarms/x", "Content-Type", isJSON), 400, api.CodeNoKey},
		{"no key", get("http://svc/x"), 400, api.CodeNoKey},
		{"no key in an empty segment", get("http://svc/kv/"), 400, api.CodeNoKey},
		{"no key, with a body", post([]byte("x"), "http://svc/x"), 400, api.CodeNoKey},
		{"no key, HEAD", conformance.Request{Method: http.MethodHead, URL: "http://svc/x"}, 400, ""},

		{"empty body", post(nil, "http://svc/kv/a"), 200, ""},
		{"64 KiB", post(bytesOf(64<<10), "http://svc/kv/a"), 200, ""},
		{"5 MB", post(bytesOf(5e6), "http://svc/kv/a"), 200, ""},
		{"empty stream", stream(nil, "http://svc/kv/a"), 200, ""},
		{"short stream", stream(bytesOf(10), "http://svc/kv/a"), 200, ""},
		{"stream of 5 MB", stream(bytesOf(5e6), "http://svc/kv/a"), 200, ""},
		{"DELETE with a body", conformance.Request{Method: http.MethodDelete, URL: "http://svc/kv/a", Body: []byte("x")}, 200, ""},
		{"odd headers", get("http://svc/kv/a", "X-Odd", `"a, b"; c=%20 \ ~`, "Stead-Key", "forged", "stead_node", "forged"), 200, ""},
		{"HEAD", conformance.Request{Method: http.MethodHead, URL: "http://svc/kv/a"}, 200, ""},
		{"5 MB in the response", get("http://svc/kv/a?respond=long"), 200, ""},
		{"204", get("http://svc/kv/a?respond=204"), 204, ""},
		{"304", get("http://svc/kv/a?respond=304", "If-None-Match", `"1"`), 304, ""},
		{"307", post([]byte("x"), "http://svc/kv/a?respond=307"), 307, ""},
		{"421 of the service", get("http://svc/kv/a?respond=421"), 421, ""},
		{"503 of the service", get("http://svc/kv/a?respond=503"), 503, ""},
		{"repeated headers", get("http://svc/kv/a?respond=repeated"), 200, ""},
	}
}

// TestConformance: a request gets the same response from the same node, whether it passes a proxy or is sent by a client library.
func TestConformance(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.Options{Members: 1, Proxies: 1, ControlArgs: []string{"--keys", strings.Join(conformanceKeys, ",")}})
	for _, name := range []string{"s1", "s2", "s3"} {
		c.Static(name, echoService(t, name))
	}
	c.Await("a rebalance", func(ctx context.Context) bool {
		_, err := c.Client.Rebalance(ctx)
		return err == nil
	})
	c.Settle()
	clients := conformance.StartAll(t, func(conformance.Program) conformance.Config {
		return conformance.Config{Members: c.APIs, Proxies: c.ProxyAddrs}
	})
	want := make(map[string]conformance.Response)
	for _, client := range clients {
		t.Run(client.Name, func(t *testing.T) {
			for _, test := range conformanceRequests() {
				got, err := client.Send(test.request)
				if err != nil {
					t.Errorf("%s: %v", test.name, err)
					continue
				}
				if got.Status != test.status || test.code != "" && codeOf(got) != test.code {
					t.Errorf("%s: %d %.200s, want %d %s", test.name, got.Status, got.Body, test.status, test.code)
				}
				got = comparable(got)
				if first, known := want[test.name]; !known {
					want[test.name] = got
				} else if !reflect.DeepEqual(got, first) {
					t.Errorf("%s:\n%s\nthrough a proxy:\n%s", test.name, describe(got), describe(first))
				}
			}
		})
	}
	testNoKey(t, c, clients)
}

func codeOf(response conformance.Response) api.Code {
	var problem api.Problem
	_ = json.Unmarshal(response.Body, &problem) // other responses have no code
	return problem.Code
}

// comparable returns what must be the same whichever way a request takes.
func comparable(response conformance.Response) conformance.Response {
	response.ID, response.Body = 0, append([]byte{}, response.Body...)
	if code := codeOf(response); code != "" {
		response.Body = []byte(code)
	}
	if response.Status >= http.StatusBadRequest { // a problem's length depends on its words
		response.Headers["content-length"] = strconv.FormatBool(response.Headers["content-length"] != "")
	}
	for _, name := range []string{"via", "x-request-id", "date", "connection", "keep-alive", "transfer-encoding"} {
		delete(response.Headers, name)
	}
	return response
}

func describe(response conformance.Response) string {
	return fmt.Sprintf("%d %v %.300s", response.Status, response.Headers, response.Body)
}

// testNoKey changes what happens to requests without a key.
func testNoKey(t *testing.T, c *cluster.Cluster, clients []*conformance.Client) {
	set := func(value api.NoKey) {
		t.Helper()
		if _, err := c.Client.SetCluster(t.Context(), api.SettingsPatch{NoKey: &value}); err != nil {
			t.Fatal(err)
		}
	}
	await := func(client *conformance.Client, want func(conformance.Response) bool) (got conformance.Response) {
		c.Await("the setting to reach "+client.Name, func(context.Context) bool {
			var err error
			got, err = client.Send(post([]byte("x"), "http://svc/x"))
			return err == nil && got.Status == http.StatusOK && want(got)
		})
		return got
	}
	set(api.NoKeyAny)
	for _, client := range clients {
		t.Run("any/"+client.Name, func(t *testing.T) {
			nodes := make(map[string]bool)
			await(client, func(got conformance.Response) bool {
				nodes[echoed(t, got).Node] = true
				return len(nodes) == 3
			})
			if got, err := client.Send(get("http://svc/.stead/alarms")); err != nil || got.Status != http.StatusBadRequest || codeOf(got) != api.CodeNoKey {
				t.Errorf("alarms without a key: %v %s", err, describe(got))
			}
		})
	}
	set(api.NoKeySticky)
	for _, client := range clients {
		t.Run("sticky/"+client.Name, func(t *testing.T) {
			first := await(client, func(got conformance.Response) bool { return got.Headers["set-cookie"] != "" })
			cookie, _, _ := strings.Cut(first.Headers["set-cookie"], ";")
			for range 10 {
				got, err := client.Send(get("http://svc/x", "Cookie", cookie))
				if err != nil || got.Status != http.StatusOK || echoed(t, got).Node != echoed(t, first).Node || echoed(t, got).Key == "" {
					t.Errorf("%v %s, the first response is %s", err, describe(got), describe(first))
				}
			}
		})
	}
}

// TestConformanceTLS: with a certificate for clients, a program can use the service. With another one it is refused.
func TestConformanceTLS(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := cluster.Start(t, cluster.Options{Members: 1, Proxies: 1, Nodes: 2, TLS: true})
	for _, program := range conformance.Programs {
		t.Run(program.Name, func(t *testing.T) {
			config := conformance.Config{Members: c.APIs}
			if !program.Library {
				config.Proxies = c.ProxyAddrs
			}
			send := func(role transport.Role, request conformance.Request) (conformance.Response, error) {
				config.TLS = c.Files(role, "shop")
				client, err := conformance.Start(t, program, config)
				if err != nil {
					return conformance.Response{}, err
				}
				defer client.Stop()
				return client.Send(request)
			}
			put := conformance.Request{Method: http.MethodPut, URL: "http://svc/kv/" + program.Name, Body: []byte("x")}
			got, err := send(transport.RoleClient, put)
			if errors.Is(err, conformance.ErrNotInstalled) {
				t.Skip(err)
			}
			if err != nil || got.Status != http.StatusCreated {
				t.Errorf("with a certificate for clients: %s, %v", describe(got), err)
			}
			if !program.Library {
				return // a proxy asks its clients for no certificate
			}
			put.URL += "-refused"
			for _, role := range []transport.Role{transport.RoleReader, transport.RoleMember} {
				if got, err := send(role, put); err == nil && got.Status != http.StatusForbidden {
					t.Errorf("with a certificate of role %s: %s", role, describe(got))
				}
			}
			if got := must(t, http.MethodGet, "http://"+c.ProxyAddrs[0]+"/kv/"+program.Name+"-refused", nil); got.status != http.StatusNotFound {
				t.Errorf("the refused write was stored: %d %s", got.status, got.body)
			}
		})
	}
}
