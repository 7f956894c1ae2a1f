package sqlquery

import (
	"encoding/binary"
	"os"
	"unsafe"

	"modernc.org/libc"
	"modernc.org/libc/sys/types"
	sqlite3 "modernc.org/sqlite/lib"
)

// database is the one file that SQLite can open in a helper. It is a variable of the package because SQLite's callbacks are plain
// functions. Only the helper's main goroutine uses it.
var database remoteFile

// remoteFile reads a database from the sidecar.
type remoteFile struct {
	link   link
	size   int64
	window []byte // the bytes that came last
	at     int64  // their offset
}

// readAt reads as much as the file has. While SQLite reads pages in their order, it asks for more and more at once.
func (f *remoteFile) readAt(dst []byte, offset int64) int {
	if offset >= f.size {
		return 0
	}
	end, windowEnd := min(offset+int64(len(dst)), f.size), f.at+int64(len(f.window))
	if offset < f.at || end > windowEnd {
		length := len(dst)
		if offset >= f.at && offset <= windowEnd+int64(len(dst)) { // a scan skips the pages of other trees
			length = max(length, min(2*len(f.window), frameMax))
		}
		f.link.send(frameRead, binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint64(nil, uint64(offset)), uint32(length)))
		var err error
		if _, f.window, err = f.link.receive(f.window); err != nil {
			os.Exit(1) // the sidecar no longer waits
		}
		f.at = offset
	}
	return copy(dst, f.window[offset-f.at:end-f.at])
}

// fileMethods is the address of the sqlite3_io_methods of the database.
var fileMethods uintptr

// replaceFileSystems leaves SQLite one VFS (https://sqlite.org/vfs.html), which opens the database and nothing else. It keeps the
// system's clock and random numbers.
func replaceFileSystems(tls *libc.TLS) {
	system := *pointee[sqlite3.Tsqlite3_vfs](sqlite3.Xsqlite3_vfs_find(tls, 0))
	for vfs := sqlite3.Xsqlite3_vfs_find(tls, 0); vfs != 0; vfs = sqlite3.Xsqlite3_vfs_find(tls, 0) {
		sqlite3.Xsqlite3_vfs_unregister(tls, vfs)
	}
	fileMethods = allocate(tls, sqlite3.Tsqlite3_io_methods{
		FiVersion: 1, FxClose: callback(fileClose), FxRead: callback(fileRead), FxFileSize: callback(fileSize),
		FxWrite: callback(fileWrite), FxTruncate: callback(fileTruncate), FxSync: callback(fileIgnore),
		FxLock: callback(fileIgnore), FxUnlock: callback(fileIgnore), FxCheckReservedLock: callback(fileIsReserved),
		FxFileControl: callback(fileControl), FxSectorSize: callback(fileSectorSize), FxDeviceCharacteristics: callback(fileCharacteristics),
	})
	sqlite3.Xsqlite3_vfs_register(tls, allocate(tls, sqlite3.Tsqlite3_vfs{
		FiVersion: 2, FszOsFile: int32(unsafe.Sizeof(sqlite3.Tsqlite3_file{})), FmxPathname: 64, FzName: system.FzName,
		FxOpen: callback(vfsOpen), FxDelete: callback(vfsDelete), FxAccess: callback(vfsAccess), FxFullPathname: callback(vfsFullPathname),
		FxRandomness: system.FxRandomness, FxSleep: system.FxSleep, FxGetLastError: system.FxGetLastError,
		FxCurrentTime: system.FxCurrentTime, FxCurrentTimeInt64: system.FxCurrentTimeInt64,
	}), 1)
}

func vfsOpen(_ *libc.TLS, _, name, file uintptr, flags int32, outFlags uintptr) int32 {
	opened := pointee[sqlite3.Tsqlite3_file](file)
	if name == 0 || flags&sqlite3.SQLITE_OPEN_MAIN_DB == 0 || flags&sqlite3.SQLITE_OPEN_READONLY == 0 {
		opened.FpMethods = 0 // so that SQLite does not close it
		return sqlite3.SQLITE_CANTOPEN
	}
	opened.FpMethods = fileMethods
	if outFlags != 0 {
		*pointee[int32](outFlags) = flags
	}
	return sqlite3.SQLITE_OK
}

func vfsDelete(*libc.TLS, uintptr, uintptr, int32) int32 { return sqlite3.SQLITE_IOERR_DELETE }

func vfsAccess(_ *libc.TLS, _, _ uintptr, _ int32, exists uintptr) int32 {
	*pointee[int32](exists) = 0
	return sqlite3.SQLITE_OK
}

func vfsFullPathname(_ *libc.TLS, _, _ uintptr, size int32, out uintptr) int32 {
	copy(libc.GoBytes(out, int(size)), fileName+"\x00")
	return sqlite3.SQLITE_OK
}

func fileRead(_ *libc.TLS, _, out uintptr, length int32, offset int64) int32 {
	dst := libc.GoBytes(out, int(length))
	if n := database.readAt(dst, offset); n < len(dst) {
		clear(dst[n:]) // SQLite requires it
		return sqlite3.SQLITE_IOERR_SHORT_READ
	}
	return sqlite3.SQLITE_OK
}

func fileSize(_ *libc.TLS, _, size uintptr) int32 {
	*pointee[int64](size) = database.size
	return sqlite3.SQLITE_OK
}

func fileIsReserved(_ *libc.TLS, _, isReserved uintptr) int32 {
	*pointee[int32](isReserved) = 0
	return sqlite3.SQLITE_OK
}

// fileCharacteristics says that the file never changes. SQLite then looks for no log or journal, also if the header says WAL.
func fileCharacteristics(*libc.TLS, uintptr) int32 { return sqlite3.SQLITE_IOCAP_IMMUTABLE }

func fileClose(*libc.TLS, uintptr) int32                        { return sqlite3.SQLITE_OK }
func fileIgnore(*libc.TLS, uintptr, int32) int32                { return sqlite3.SQLITE_OK }
func fileWrite(*libc.TLS, uintptr, uintptr, int32, int64) int32 { return sqlite3.SQLITE_READONLY }
func fileTruncate(*libc.TLS, uintptr, int64) int32              { return sqlite3.SQLITE_READONLY }
func fileControl(*libc.TLS, uintptr, int32, uintptr) int32      { return sqlite3.SQLITE_NOTFOUND }
func fileSectorSize(*libc.TLS, uintptr) int32                   { return 512 }

// pointee returns the value at an address in SQLite's memory, which Go does not manage.
func pointee[T any](address uintptr) *T {
	var zero T
	return (*T)(unsafe.Pointer(unsafe.SliceData(libc.GoBytes(address, int(unsafe.Sizeof(zero))))))
}

// allocate copies a value to such memory.
func allocate[T any](tls *libc.TLS, value T) uintptr {
	address := libc.Xmalloc(tls, types.Size_t(unsafe.Sizeof(value)))
	*pointee[T](address) = value
	return address
}

// callback returns a function as the translated C code calls it, in the way of package modernc.org/sqlite. It must not be a closure.
func callback[F any](function F) uintptr { return *(*uintptr)(unsafe.Pointer(&function)) }
