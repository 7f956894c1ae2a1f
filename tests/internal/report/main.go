// Command report reads the output of `go test -json`, and prints what `go test` would: a line for each package, and the output of tests
// that fail. At the end it counts the tests, and says which have failed or were left out, and why. A test that has not ended counts as failed.
//
// It exits with 1 if a test has failed or none has run. With -complete, it also does if a test was left out.
package main

import (
	"flag"
	"fmt"
	"os"
)

func main() {
	var with options
	flag.BoolVar(&with.complete, "complete", false, "fail if a test is left out")
	flag.BoolVar(&with.short, "short", false, "the tests ran with -short, so long tests do not count as left out")
	flag.Func("times", "file that gets a line for each test that has run: its seconds, package and name", func(path string) (err error) {
		with.times, err = os.OpenFile(path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o644)
		return err
	})
	flag.Func("left-out", "file that gets a line for each test that is left out: its package's directory and its name", func(path string) (err error) {
		with.skipped, err = os.Create(path)
		return err
	})
	flag.Parse()
	if err := run(os.Stdin, os.Stdout, with); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}
