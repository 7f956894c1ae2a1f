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
	complete := flag.Bool("complete", false, "fail if a test is left out")
	errorFile := flag.String("errors", "", "file to which the error is appended too, for a run that has several reports")
	flag.Parse()
	if err := run(os.Stdin, os.Stdout, *complete); err != nil {
		fmt.Fprintln(os.Stderr, err)
		if file, openErr := os.OpenFile(*errorFile, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o644); openErr == nil {
			fmt.Fprintln(file, err)
		}
		os.Exit(1)
	}
}
