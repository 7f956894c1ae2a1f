package domains

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/internal/testkit/authority"
)

func TestParseHost(t *testing.T) {
	f := func(want string, typed ...string) {
		t.Helper()
		for _, text := range typed {
			if got, problem := ParseHost(text); got != want || (problem != nil) != (want == "") {
				t.Errorf("%q: got %q, %v; want %q", text, got, problem, want)
			}
		}
	}
	f("shop.acme.com", "Shop.ACME.com", " shop.acme.com.\r\n", "shop.acme.com:443", "HTTPS://shop.acme.com./cart?a=50%#b", "shop.acme.com/?to=http://x.y",
		"https://shop.acme.com/100%", "ｓｈｏｐ。acme.com", "shop.acme.com\u200b", "\ufeffshop.acme.com")
	f("xn--bcher-kva.example", "Bücher.example", "bu\u0308cher.example", "XN--BCHER-KVA.example", "http://b%C3%BCcher.example/")
	f("xn--strae-oqa.de", "straße.de")
	f("*.xn--bcher-kva.example", "*.BÜCHER.example.", "https://*.bücher.example")
	f("r3---sn.example", "r3---sn.example")
	f("", "", ".", "*", "*.", "acme", "a..b", "a.b..", ".a.b", "-a.b", "a b.c", "a_b.c", "a.*.c", "*a.b", "a.b,c.d", "10.0.0.1", "10.1", "http://[::1]/",
		"ann@acme.com", "xn--.com", "a.b\nc", "\xff.com", strings.Repeat("a", 64)+".com", strings.Repeat("a.", 126)+"com")
}

func FuzzParseHost(f *testing.F) {
	f.Add("https://*.Bücher.example.:443/x")
	f.Fuzz(func(t *testing.T, typed string) {
		host, problem := ParseHost(typed)
		if again, _ := ParseHost(host); problem == nil && (again != host || strings.Trim(host, "abcdefghijklmnopqrstuvwxyz0123456789-.*") != "") {
			t.Errorf("%q is %q, and that is %q", typed, host, again)
		}
	})
}

func sealOf(t *testing.T, fill byte) *Seal {
	seal, err := NewSeal(bytes.Repeat([]byte{fill}, SealKeyBytes))
	if err != nil {
		t.Fatal(err)
	}
	return seal
}

func TestSeal(t *testing.T) {
	seal := sealOf(t, 1)
	certificate, key := authority.SelfSigned(t, time.Hour, "shop.acme.com", "*.example.com")
	other, otherKey := authority.SelfSigned(t, time.Minute, "other.test")
	f := func(host string, certificate, key []byte, want string) {
		t.Helper()
		if _, err := seal.Seal(host, certificate, key); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %s", host, err, want)
		}
	}
	f("*.example.com", certificate, key, "<nil>")
	f("a.example.com", slices.Concat(key, certificate), slices.Concat(key, certificate), "<nil>")
	f("shop.acme.com", slices.Concat(bytes.TrimSpace(certificate), bytes.TrimSpace(other), key), slices.Concat(bytes.TrimSpace(other), key), "<nil>")
	expired, _ := authority.SelfSigned(t, -100*24*time.Hour)
	f("shop.acme.com", slices.Concat(certificate, expired), key, "valid only from")
	f("shop.acme.com", slices.Concat(certificate[:200], other), key, "damaged")
	f("*.acme.com", certificate, key, "not *.acme.com")
	f("example.com", certificate, key, "not example.com")
	f("shop.acme.com", certificate, otherKey, "does not match")
	f("shop.acme.com", slices.Concat(other, certificate), key, "must come first")
	f("shop.acme.com", slices.Concat(certificate, other[:200]), key, "damaged")
	f("shop.acme.com", slices.Concat(certificate, bytes.Repeat(other, 100)), key, "the maximum")

	sealed, err := seal.Seal("shop.acme.com", slices.Concat(certificate, other), key)
	if err != nil {
		t.Fatal(err)
	}
	if text, _ := json.Marshal(sealed); bytes.Contains(text, bytes.Split(key, []byte("\n"))[1]) {
		t.Error("the key is not encrypted")
	}
	if opened, err := seal.Open(*sealed); err != nil || len(opened.Certificate) != 2 || !sealed.NotAfter.Before(opened.Leaf.NotAfter) {
		t.Errorf("cannot open it, or it outlasts its chain: %v", err)
	}
	if _, err := sealOf(t, 2).Open(*sealed); err == nil {
		t.Error("another seal key opens it")
	}
}

// TestSealIsStable: stored certificates and the account at the CA depend on what a seal key leads to.
func TestSealIsStable(t *testing.T) {
	seal := sealOf(t, 1)
	if got := seal.ID() + " " + seal.ChallengeResponse("a-_9") + seal.ChallengeResponse("a<b>c"); got != "c0b295573cfcac81 a-_9.9hkvazEDgmD0OjGodKNRYTLrsvsapH9PdESZgXVhmQw" {
		t.Errorf("got %s", got)
	}
	if got := seal.ForAccount(1).ChallengeResponse("a"); got != "a.b9TQIO3sWZVw-IFiRXa3Hntv_nszu8ftDL5mofkgHOI" {
		t.Errorf("the second account has %s", got)
	}
}

func TestCertificatesThatClientsRefuse(t *testing.T) {
	f := func(leaf x509.Certificate, issuers []*x509.Certificate, want string) {
		t.Helper()
		if err := checkServes(&leaf, issuers, "a.test"); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
	f(x509.Certificate{PublicKey: &ecdsa.PublicKey{Curve: elliptic.P224()}}, nil, "too short")
	f(x509.Certificate{IssuingCertificateURL: []string{"http://ca.test/e1"}}, nil, "fullchain.pem")
	f(x509.Certificate{}, []*x509.Certificate{{}}, "fullchain.pem")
}
