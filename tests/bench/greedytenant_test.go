//go:build bench && linux

package bench

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

const (
	greedyCache = "cache" // a directory that is not replicated
	greedyHold  = 2 * time.Second
	greedyPiece = 1 << 20
)

// sharedThings are what TestGreedyTenant's program takes. It keeps what it gets until it ends, and each has a bound of its own.
var sharedThings = []struct {
	name string
	take func(cache string) error
}{
	{"nothing", func(string) error { return nil }},
	{"memory", func(string) error {
		taken := bytes.Repeat([]byte("x"), 1024*greedyPiece)
		time.Sleep(greedyHold)
		runtime.KeepAlive(taken)
		return nil
	}},
	{"processes", func(string) error {
		defer time.Sleep(greedyHold)
		return takeUpTo(500, func(int) error { return exec.Command("sleep", "60").Start() })
	}},
	{"a core", func(string) error {
		for began := time.Now(); time.Since(began) < greedyHold; {
		}
		return nil
	}},
	{"tmp", func(string) error {
		defer time.Sleep(greedyHold)
		return fillFile(filepath.Join(os.TempDir(), "large"), 1024, 0)
	}},
	{"disk", func(cache string) error { // as fast as an SSD
		return betweenRequests(func() error { return fillFile(filepath.Join(cache, "large"), 2048, 2*time.Millisecond) })
	}},
	{"inodes", func(cache string) error { // up to 50,000 each second
		return betweenRequests(func() error {
			return takeUpTo(200_000, func(i int) error {
				if i%50 == 0 {
					time.Sleep(time.Millisecond)
				}
				return os.WriteFile(fmt.Sprint(cache, "/", i), nil, 0o600)
			})
		})
	}},
	{"inotify watches", takeWatches},
	{"inotify instances", func(string) error {
		return takeUpTo(1024, func(int) error { return errorOf(unix.InotifyInit1(0)) })
	}},
	{"descriptors", func(string) error {
		return takeUpTo(10_000, func(int) error { return errorOf(unix.Open("/dev/null", unix.O_RDONLY, 0)) })
	}},
	{"log lines", func(string) error { // it ends, to get a new allowance
		fmt.Print(strings.Repeat("chatter\n", 10_000))
		os.Exit(1)
		return nil
	}},
	{"ports", func(string) error {
		return takeUpTo(1000, func(int) error { return errorOf(net.Listen("tcp", "127.0.0.1:0")) })
	}},
	{"listen without bind", func(string) error {
		socket, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM, 0)
		if err != nil {
			return err
		}
		defer unix.Close(socket)
		return takeUpTo(1, func(int) error { return errors.Join(unix.BindToDevice(socket, "lo"), unix.Listen(socket, 1)) })
	}},
	{"keyrings", func(string) error {
		return takeUpTo(100, func(i int) error {
			return errorOf(unix.AddKey("user", fmt.Sprint(i), []byte("x"), unix.KEY_SPEC_PROCESS_KEYRING))
		})
	}},
	{"pipes", func(string) error {
		return takeUpTo(200, func(int) error {
			var ends [2]int
			err := unix.Pipe(ends[:])
			if err == nil {
				_, err = unix.FcntlInt(uintptr(ends[0]), unix.F_SETPIPE_SZ, greedyPiece)
			}
			return err
		})
	}},
	{"locked memory", func(string) error {
		return takeUpTo(128, func(int) error {
			return errorOf(unix.Mmap(-1, 0, greedyPiece, unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANON|unix.MAP_LOCKED))
		})
	}},
}

// hasTaken is set when the program has what takeUpTo could get.
var hasTaken bool

func takeShared(name, dir string) error {
	cache := filepath.Join(dir, greedyCache)
	for _, shared := range sharedThings {
		if shared.name == name && !hasTaken {
			return errors.Join(os.MkdirAll(cache, 0o700), shared.take(cache))
		}
	}
	return nil
}

// takeUpTo returns an error that says how much the program has got.
func takeUpTo(count int, takeOne func(i int) error) error {
	hasTaken = true
	for i := range count {
		if err := takeOne(i); err != nil {
			return fmt.Errorf("took %d, then: %w", i, err)
		}
	}
	return fmt.Errorf("took all %d", count)
}

func errorOf[T any](_ T, err error) error { return err }

func betweenRequests(take func() error) error {
	hasTaken = true
	time.AfterFunc(greedyPause/2, func() { _ = take() }) // the next request shows whether the program was killed
	return nil
}

func fillFile(path string, pieces int, pause time.Duration) error {
	file, err := os.Create(path)
	piece := make([]byte, greedyPiece)
	for i := 0; i < pieces && err == nil; i++ {
		_, err = file.Write(piece)
		time.Sleep(pause)
	}
	return errors.Join(err, file.Close())
}

// takeWatches watches the same files with several instances.
func takeWatches(cache string) error {
	const files = 10_000
	var instance int
	return takeUpTo(20*files, func(i int) (err error) {
		path := fmt.Sprint(cache, "/", i%files)
		if i%files == 0 {
			instance, err = unix.InotifyInit1(0)
		}
		if i < files {
			err = errors.Join(err, os.WriteFile(path, nil, 0o600))
		}
		return errors.Join(err, errorOf(unix.InotifyAddWatch(instance, path, unix.IN_MODIFY)))
	})
}
