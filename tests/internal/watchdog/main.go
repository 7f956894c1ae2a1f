// Command watchdog runs a test program for `go test -json -exec`, and ends it if no test begins or ends for a given time. The program
// then prints the stacks of its goroutines, and command report names the tests that were running.
//
// The timeout of go test cannot do that: it is for a whole package, so it has to be as long as all tests take on the busiest machine.
//
//	watchdog LIMIT PROGRAM [ARGUMENT...]
package main

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"syscall"
	"time"
)

// stacksTime is how long a program may take to print its stacks, and how long its children may keep its output open.
const stacksTime = 20 * time.Second

// progress matches the lines of -test.v=test2json that say that a test begins, continues or ends. What a test logs is no progress.
var progress = regexp.MustCompile(`\x16 *(=== (RUN|CONT)|--- (PASS|FAIL|SKIP))`)

func main() {
	if len(os.Args) < 3 {
		exit(fmt.Errorf("usage: %s LIMIT PROGRAM [ARGUMENT...]", os.Args[0]))
	}
	limit, err := time.ParseDuration(os.Args[1])
	if err == nil {
		err = watch(exec.Command(os.Args[2], os.Args[3:]...), limit, os.Stdout)
	}
	if err != nil {
		exit(err)
	}
}

func exit(err error) {
	fmt.Println("watchdog:", err)
	os.Exit(1)
}

// watched passes the output of a test program on, and restarts a timer at each progress.
type watched struct {
	out     io.Writer
	restart func()
}

func (w *watched) Write(data []byte) (int, error) {
	if progress.Match(data) { // the program writes such a line at once
		w.restart()
	}
	return w.out.Write(data)
}

func watch(program *exec.Cmd, limit time.Duration, out io.Writer) error {
	timer := time.NewTimer(limit)
	program.Stdout = &watched{out: out, restart: func() { timer.Reset(limit) }}
	program.Stderr, program.WaitDelay = program.Stdout, stacksTime
	if err := program.Start(); err != nil {
		return err
	}
	ended := make(chan error, 1)
	go func() { ended <- program.Wait() }()
	select {
	case err := <-ended:
		return err
	case <-timer.C:
	}
	_ = program.Process.Signal(syscall.SIGQUIT) // it may have ended just now
	defer time.AfterFunc(stacksTime, func() { _ = program.Process.Kill() }).Stop()
	<-ended
	return fmt.Errorf("no test has begun or ended for %v", limit)
}
