//go:build e2e && linux

package programs

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime/multipart"
	"net/http"
	"net/url"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stead-io/stead/tests/cluster"
)

// TestPerKeyPocketBase has two databases and uploads, and keeps its access rules in memory. Clients create records with uploads, change
// an access rule and check that it holds, or wait for a realtime event.
func TestPerKeyPocketBase(t *testing.T) {
	binary := filepath.Join(t.TempDir(), "pocketbase")
	need(t, "cannot build PocketBase", "go", "build", "-C", testdata(t, "pocketbase"), "-o", binary)
	s := startPerKey(t, nil, "--", binary, "serve", "--http", "127.0.0.1:{port}", "--dir", "{data}")
	users := &pocketUsers{site: s, tokens: make(map[string]string), rules: make(map[string]int)}
	for _, key := range tenants() {
		s.stead("keys", "exec", key, "--", binary, "superuser", "upsert", "ann@example.com", "long enough", "--dir", "{data}")
		if err := users.install(key); err != nil {
			t.Fatal(err)
		}
	}
	(&trial{site: s, users: users, pauses: true}).run()
}

// pocketUsers create a record with an upload for each word. One of them also changes who may list the records, and one waits for the
// event of its record.
type pocketUsers struct {
	*site
	tokens map[string]string // of the superusers
	rules  map[string]int    // the status that guests must get; 0: not known
}

const pocketRecords = "/api/collections/notes/records"

func (u *pocketUsers) install(key string) error {
	var login struct{ Token string }
	text, err := u.postForm(key, "/api/collections/_superusers/auth-with-password", url.Values{"identity": {"ann@example.com"}, "password": {"long enough"}}, http.StatusOK)
	if err = errors.Join(err, json.Unmarshal([]byte(text), &login)); err != nil {
		return err
	}
	u.tokens[key] = login.Token
	return u.sendJSON(key, http.MethodPost, "/api/collections", `{"name": "notes", "fields": [{"name": "file", "type": "file"}]}`, http.StatusOK)
}

func (u *pocketUsers) sendJSON(key, method, path, body string, status int) error {
	_, err := do(u.toTenant(key, method, path, strings.NewReader(body), "Content-Type", "application/json", "Authorization", u.tokens[key]), status)
	return err
}

func (u *pocketUsers) write(client int, word string) (_ []fact, err error) {
	key := tenantOf(word)
	switch client {
	case 0:
		err = u.changeRule(key)
	case 1:
		return []fact{{key, word}}, u.withEvent(key, word)
	}
	if err == nil {
		err = u.upload(key, word)
	}
	return []fact{{key, word}}, err
}

func (u *pocketUsers) upload(key, word string) error {
	var body bytes.Buffer
	form := multipart.NewWriter(&body)
	file, _ := form.CreateFormFile("file", word+".txt") // a buffer returns no errors
	_, _ = io.WriteString(file, word)
	_ = form.Close()
	_, err := do(u.toTenant(key, http.MethodPost, pocketRecords, &body, "Content-Type", form.FormDataContentType(), "Authorization", u.tokens[key]), http.StatusOK)
	return err
}

// changeRule checks that the rule holds that was acknowledged last, and turns it around.
func (u *pocketUsers) changeRule(key string) error {
	rule, status := `""`, http.StatusOK
	if last := u.rules[key]; last != 0 {
		if _, err := do(u.toTenant(key, http.MethodGet, pocketRecords, nil), last); err != nil {
			return fmt.Errorf("a guest lists records: %w", err)
		}
		if last == http.StatusOK {
			rule, status = "null", http.StatusForbidden
		}
	}
	u.rules[key] = 0
	err := u.sendJSON(key, http.MethodPatch, "/api/collections/notes", `{"listRule": `+rule+`}`, http.StatusOK)
	if err == nil {
		u.rules[key] = status
	}
	return err
}

// withEvent uploads a word while it is subscribed, and waits for its event. The stream may end, but must not stay silent.
func (u *pocketUsers) withEvent(key, word string) error {
	ctx, cancel := context.WithTimeout(context.Background(), cluster.Timeout)
	defer cancel()
	stream, err := httpClient.Do(u.toTenant(key, http.MethodGet, "/api/realtime", nil, "Accept", "text/event-stream").WithContext(ctx))
	if err != nil {
		return err
	}
	defer stream.Body.Close()
	isUploaded := false
	for lines := bufio.NewScanner(stream.Body); lines.Scan(); {
		id, isID := strings.CutPrefix(lines.Text(), "id:")
		switch {
		case isID && !isUploaded:
			if err := u.sendJSON(key, http.MethodPost, "/api/realtime", `{"clientId": "`+id+`", "subscriptions": ["notes/*"]}`, http.StatusNoContent); err != nil {
				return fmt.Errorf("cannot subscribe: %v", err) // no refusal: a program that has just started does not know the id
			}
			if isUploaded, err = true, u.upload(key, word); err != nil {
				return err
			}
		case strings.Contains(lines.Text(), `"`+word+"_"):
			return nil
		}
	}
	if !isUploaded {
		return fmt.Errorf("the stream has ended with status %d", stream.StatusCode)
	}
	if ctx.Err() != nil {
		return refusal{errors.New("a stream that stays open lacks an event")}
	}
	return nil
}

// read downloads the file of each record.
func (u *pocketUsers) read(key string) (words string, err error) {
	var list struct{ Items []struct{ ID, File string } }
	text, err := u.get(key, pocketRecords+"?perPage=1000", "Authorization", u.tokens[key])
	for page := 2; err == nil; page++ {
		if err = json.Unmarshal([]byte(text), &list); err != nil || len(list.Items) == 0 {
			break
		}
		for _, record := range list.Items {
			word, err := u.get(key, "/api/files/notes/"+record.ID+"/"+record.File)
			if words += word + "\n"; err != nil {
				return "", fmt.Errorf("a record lacks its upload: %w", err)
			}
		}
		text, err = u.get(key, fmt.Sprint(pocketRecords, "?perPage=1000&page=", page), "Authorization", u.tokens[key])
	}
	return words, err
}
