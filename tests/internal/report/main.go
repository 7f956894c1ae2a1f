// Command report reads the output of `go test -json`, and prints what `go test` would: a line for each package, and the output of tests
// that fail. At the end it counts the tests, and says which have failed or were left out, and why.
//
// It exits with 1 if a test has failed or none has run. With -complete, it also does if a test was left out.
package main

import (
	"flag"
	"fmt"
	"os"
)

func main() {
	complete := flag.Bool("complete", false, "fail if a test is left out")
	flag.Parse()
	if err := run(os.Stdin, os.Stdout, *complete); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}
