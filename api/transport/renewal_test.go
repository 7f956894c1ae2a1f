package transport_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/pki"
	"github.com/stead-io/stead/internal/testkit/authority"
)

// TestRenewedAndReplaced: a member renews its certificate, restarts, and gets files of another CA.
func TestRenewedAndReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		old, next, dataDir := authority.New(t), authority.New(t), t.TempDir()
		files := old.Files(transport.RoleMember, "c1")
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		issue := func(ca authority.Authority) {
			issued, err := pki.Issue(ca.Dir, t.TempDir(), pki.Request{Role: pki.RoleIntermediate, Name: "c1"}, time.Now())
			must(err)
			for _, path := range []string{issued.Cert, issued.Key} {
				must(os.Rename(path, filepath.Join(filepath.Dir(files.Cert), filepath.Base(path))))
			}
		}
		member, err := transport.LoadRenewable(files, dataDir, silent)
		must(err)
		renew := func() error { return member.RenewOwn(func(transport.Identity, time.Time) error { return nil }) }
		go member.KeepRenewed(t.Context(), func(context.Context) error { return renew() })
		issue(old)
		time.Sleep(50*time.Hour + time.Second) // between two checks
		restarted, err := transport.LoadRenewable(files, dataDir, silent)
		must(err)
		if left := time.Until(member.Expires()); left < 12*time.Hour || left > 24*time.Hour || restarted.Validity() != member.Validity() {
			t.Fatalf("after two lives: %v, and after a restart %v", member.Validity(), restarted.Validity())
		}

		ours, _ := os.ReadFile(files.CA)
		theirs, _ := os.ReadFile(filepath.Join(next.Dir, pki.CAName))
		must(os.WriteFile(files.CA, append(ours, theirs...), 0o600))
		issue(next)
		time.Sleep(time.Hour)
		if err := renew(); err == nil || !strings.Contains(err.Error(), "of another CA") {
			t.Errorf("a certificate of the old CA, with an intermediate of the new one: %v", err)
		}
		fresh := next.Files(transport.RoleMember, "c1")
		authority.Redate(t, next.Dir, fresh, time.Now(), time.Hour)
		must(errors.Join(os.Rename(fresh.Key, files.Key), os.Rename(fresh.Cert, files.Cert)))
		time.Sleep(time.Minute)
		if left := time.Until(member.Expires()); left > time.Hour {
			t.Errorf("the certificate of the former key is still in use, for %v", left)
		}
	})
}
