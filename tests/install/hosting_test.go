//go:build e2e && linux

package install

import "testing"

// opensShell has a terminal reach through ssh, the unit and the sandbox.
func (l *laptop) opensShell(t *testing.T) {
	l.run(t, `cat >terminal.py <<-'END'
		import os, pty, sys
		sys.exit(os.waitstatus_to_exitcode(pty.spawn(sys.argv[1:])))
		END
		python3 terminal.py stead keys exec -it acme -- sh -c 'test -t 0 && echo terminal >typed'
		echo pipe | stead keys exec -i acme -- sh -c 'cat >>typed'
		stead export --directories 'shell/{key}' acme
		[ "$(xargs <shell/acme/typed)" = 'terminal pipe' ]`)
}

// servesOwnPages follows docs/operating/hosting.md.
func (l *laptop) servesOwnPages(t *testing.T) {
	const visit = "curl -sS -H 'Accept: text/html' -H 'Host: unknown.example.com' http://10.0.0.1/ | grep "
	l.run(t, visit+"'<title>'")
	for _, m := range l.machines {
		m.run(t, "echo 'No such shop' | install -D -m 644 /dev/stdin /etc/stead/pages/404.html")
	}
	l.edit(t, `error-pages = "builtin"`, `error-pages = "/etc/stead/pages"`)
	l.apply(t, "own pages")
	l.await(t, visit+"'No such shop'")
	l.machines[0].run(t, "echo 'Open a shop' >/etc/stead/pages/404.html && systemctl reload stead-proxy")
	l.await(t, visit+"'Open a shop'")
}
