package process

import (
	"encoding/binary"
	"runtime"

	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"
)

// architectures are those for which the filter is right, with their ids in seccomp.
var architectures = map[string]uint32{"amd64": unix.AUDIT_ARCH_X86_64, "arm64": unix.AUDIT_ARCH_AARCH64}

// detourFilter keeps a program from connecting in the ways that Landlock does not check: by Multipath TCP or SMC, which fall back to
// TCP, by TCP Fast Open, and by io_uring or the calls of another architecture, which the filter cannot read. Programs take the errors
// for those of a kernel without these features. It also refuses keyrings, which all programs of a user share.
//
// The calls with the numbers in pretended succeed, and do nothing.
func detourFilter(pretended ...uint32) ([]byte, error) {
	const x32Calls, protocolSMC = 0x40000000, 256
	load := func(offset uint32) bpf.Instruction { return bpf.LoadAbsolute{Off: offset, Size: 4} }
	call, architecture := load(0), load(4)
	refuse := func(errno unix.Errno) bpf.Instruction {
		return bpf.RetConstant{Val: unix.SECCOMP_RET_ERRNO | uint32(errno)}
	}
	refuseIf := func(number, argument uint32, test bpf.JumpTest, value uint32, errno unix.Errno) []bpf.Instruction {
		return []bpf.Instruction{
			call, bpf.JumpIf{Cond: bpf.JumpEqual, Val: number, SkipFalse: 3},
			load(16 + 8*argument), bpf.JumpIf{Cond: test, Val: value, SkipFalse: 1}, refuse(errno),
		}
	}
	filter := []bpf.Instruction{
		architecture, bpf.JumpIf{Cond: bpf.JumpEqual, Val: architectures[runtime.GOARCH], SkipFalse: 3},
		call, bpf.JumpIf{Cond: bpf.JumpGreaterOrEqual, Val: x32Calls, SkipTrue: 1},
		bpf.JumpIf{Cond: bpf.JumpEqual, Val: unix.SYS_IO_URING_SETUP, SkipFalse: 1}, refuse(unix.ENOSYS),
	}
	for _, number := range []uint32{unix.SYS_ADD_KEY, unix.SYS_REQUEST_KEY, unix.SYS_KEYCTL} {
		filter = append(filter, bpf.JumpIf{Cond: bpf.JumpEqual, Val: number, SkipFalse: 1}, refuse(unix.ENOSYS))
	}
	for _, number := range pretended {
		filter = append(filter, bpf.JumpIf{Cond: bpf.JumpEqual, Val: number, SkipFalse: 1}, refuse(0))
	}
	filter = append(filter, refuseIf(unix.SYS_SOCKET, 0, bpf.JumpEqual, unix.AF_SMC, unix.EAFNOSUPPORT)...)
	filter = append(filter, refuseIf(unix.SYS_SOCKET, 2, bpf.JumpEqual, protocolSMC, unix.EPROTONOSUPPORT)...)
	filter = append(filter, refuseIf(unix.SYS_SOCKET, 2, bpf.JumpEqual, unix.IPPROTO_MPTCP, unix.EPROTONOSUPPORT)...)
	filter = append(filter, refuseIf(unix.SYS_SENDTO, 3, bpf.JumpBitsSet, unix.MSG_FASTOPEN, unix.EOPNOTSUPP)...)
	filter = append(filter, refuseIf(unix.SYS_SENDMSG, 2, bpf.JumpBitsSet, unix.MSG_FASTOPEN, unix.EOPNOTSUPP)...)
	filter = append(filter, refuseIf(unix.SYS_SENDMMSG, 3, bpf.JumpBitsSet, unix.MSG_FASTOPEN, unix.EOPNOTSUPP)...)
	raw, err := bpf.Assemble(append(filter, bpf.RetConstant{Val: unix.SECCOMP_RET_ALLOW}))
	if err != nil {
		return nil, err
	}
	return binary.Append(nil, binary.NativeEndian, raw)
}

// identityCalls returns the calls that change an owner, a user, a group or capabilities. An image has one user, but its entrypoint may
// give files to another one, and then become that.
func identityCalls() []uint32 {
	const chownOfAMD64, lchownOfAMD64 = 92, 94
	calls := []uint32{
		unix.SYS_FCHOWN, unix.SYS_FCHOWNAT, unix.SYS_SETGROUPS, unix.SYS_CAPSET,
		unix.SYS_SETUID, unix.SYS_SETREUID, unix.SYS_SETRESUID, unix.SYS_SETFSUID,
		unix.SYS_SETGID, unix.SYS_SETREGID, unix.SYS_SETRESGID, unix.SYS_SETFSGID,
	}
	if runtime.GOARCH == "amd64" {
		calls = append(calls, chownOfAMD64, lchownOfAMD64)
	}
	return calls
}
