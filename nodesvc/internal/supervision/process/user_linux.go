package process

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"runtime"
	"syscall"

	"golang.org/x/sys/unix"
	"golang.org/x/term"
)

// CheckOtherUser returns an error unless root can run a program as OtherUser with the directories of an isolation.
func CheckOtherUser(isolation Isolation) error {
	if binary, err := os.Stat(self); err == nil && binary.Mode()&0o001 == 0 {
		return errors.New("other users may not execute the sidecar's binary")
	}
	err := isolation.asOtherUser(func(Isolation) error { return nil })
	if err != nil {
		return fmt.Errorf("%w; that needs CAP_SYS_ADMIN, and a --data-dir on a file system with ID-mapped mounts, such as ext4 or XFS", err)
	}
	return nil
}

// startAsOtherUser is startReaper for Isolation.HasOtherUser.
func startAsOtherUser(child *exec.Cmd, isolation Isolation, mark string, socket *os.File) error {
	if isolation.Root != nil {
		if err := MakeRun(isolation.Run); err != nil {
			return err
		}
	}
	if err := giveStreams(child); err != nil {
		return err
	}
	return isolation.asOtherUser(func(staged Isolation) error { return startReaper(child, staged, mark, socket) })
}

// asOtherUser calls work on a thread that sees the files as the program will: through a stage, and with the rights of OtherUser.
func (i Isolation) asOtherUser(work func(Isolation) error) error {
	ids, err := idMapping()
	if err != nil {
		return fmt.Errorf("cannot make a user namespace: %w", err)
	}
	i.Hidden = realPaths(i.Hidden...) // the stage may lack their links
	return onOwnThread(func() error {
		if err := i.enterStage(ids); err != nil {
			return err
		}
		if err := errors.Join(unix.Setgroups(nil), unix.Setfsgid(OtherUser), unix.Setfsuid(OtherUser)); err != nil {
			return fmt.Errorf("cannot change the user: %w", err)
		}
		return work(i)
	})
}

// onOwnThread calls work on a thread that ends afterwards. That is never the main thread, which cannot end, and which /proc/self shows.
func onOwnThread(work func() error) error {
	done := make(chan error)
	go func() {
		runtime.LockOSThread()
		if unix.Gettid() != os.Getpid() {
			done <- work()
			return
		}
		defer runtime.UnlockOSThread()
		done <- onOwnThread(work)
	}()
	return <-done
}

// credential returns the user of the reaper. Nil stands for that of the sidecar.
func (i Isolation) credential() *syscall.Credential {
	if !i.HasOtherUser {
		return nil
	}
	return &syscall.Credential{Uid: OtherUser, Gid: OtherUser}
}

// giveStreams gives OtherUser the pipes and terminals of a command, which may open them again, as with /dev/stdout.
func giveStreams(child *exec.Cmd) error {
	for _, stream := range []any{child.Stdin, child.Stdout, child.Stderr} {
		file, isFile := stream.(*os.File)
		if !isFile {
			continue
		}
		info, err := file.Stat()
		if err != nil {
			return err
		}
		if info.Mode()&fs.ModeNamedPipe == 0 && !term.IsTerminal(int(file.Fd())) {
			continue
		}
		if err := file.Chown(OtherUser, OtherUser); err != nil {
			return err
		}
	}
	return nil
}
