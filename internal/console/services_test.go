package console

import "testing"

// TestCommandsNameTheirService: a pasted command must not change the first service in place of the one that the page is about.
func TestCommandsNameTheirService(t *testing.T) {
	f := func(service, text, want string) {
		t.Helper()
		got := runScript(t, `import { forService } from './ui/lib/services.js'
			console.log(forService(process.argv[1], process.argv[2]))`, text, service)
		if got != want {
			t.Errorf("%q in %q: got %q, want %q", text, service, got, want)
		}
	}
	f("", "stead nodes evict n1", "stead nodes evict n1")
	f("shop", "stead nodes evict n1; see stead ring", "stead --service shop nodes evict n1; see stead --service shop ring")
	f("shop", "instead of stead pki init, see /etc/stead and stead node", "instead of stead pki init, see /etc/stead and stead node")
	f("shop", "stead nodes --service mail", "stead nodes --service mail")
	f("a; reboot", "stead nodes", "stead nodes")
}
