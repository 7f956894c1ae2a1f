"""What programs do with plain files. Only a sidecar with --per-key or --files replicates these.

A new habit is one row in FILE_HABITS. Its function gets the key's directory for such files."""
import contextlib, ctypes, hashlib, mmap, os, random, shutil, stat
from typing import Any, Callable

from database import Database
from habits import MIB, Habit

NAMES = ["note", "note.tmp", ".hidden", "two words-wal", "größe-🦉"]
DIRECTORIES = ["", "a", "a/b", "a/b/c", "d"]
OLD = 1_000_000_000  # times before this were set by a habit

# By path. No other habit touches these files, so a process that has just started gives the same responses.
descriptors: dict[str, int] = {}
mappings: dict[str, mmap.mmap] = {}


def root_of(d: Database) -> str:
    return os.path.join(os.path.dirname(os.path.dirname(d.path)), "files")


def place(d: Database, other: int = 0) -> str:
    """Returns the path of a file, and makes its directory."""
    choose = random.Random(d.n + other)
    directory = os.path.join(root_of(d), choose.choice(DIRECTORIES))
    os.makedirs(directory, exist_ok=True)
    return os.path.join(directory, choose.choice(NAMES))


def data(d: Database, size: int = 0) -> bytes:
    return random.Random(d.tag).randbytes(size or d.pick(1, 100, 4096, 4097, 70_000))


def write(path: str, content: bytes, mode: str = "wb", offset: int = 0) -> str:
    with open(path, mode) as file:
        file.seek(offset, os.SEEK_CUR)
        file.write(content)
    return path


def existing(d: Database, other: int = 0) -> str:
    path = place(d, other)
    return path if os.path.exists(path) else write(path, data(d))


def vacant(path: str) -> str:
    with contextlib.suppress(FileNotFoundError):
        os.remove(path)
    return path


def kept(d: Database, name: str) -> tuple[str, int]:
    path = os.path.join(root_of(d), "kept", name)
    if path not in descriptors:
        os.makedirs(os.path.dirname(path), exist_ok=True)
        descriptors[path] = os.open(path, os.O_RDWR | os.O_CREAT, 0o644)
    return path, descriptors[path]


def write_mapped(d: Database) -> None:
    """inotify reports nothing of this."""
    path, descriptor = kept(d, "mapped")
    if path not in mappings:
        os.ftruncate(descriptor, MIB)
        mappings[path] = mmap.mmap(descriptor, MIB)
    mappings[path][d.n * 1000:d.n * 1000 + 100] = data(d, 100)


def write_large(d: Database) -> str:
    """Logs and stores keep such bytes in files of their own."""
    os.makedirs(root_of(d), exist_ok=True)
    return write(root_of(d) + "/large", data(d, d.pick(MIB, 2 * MIB + 1, 6 * MIB)))


def large(d: Database) -> str:
    path = root_of(d) + "/large"
    return path if os.path.exists(path) else write_large(d)


def link_unnamed(d: Database) -> None:
    """Writes a file before it has a name, and after."""
    path = vacant(place(d))
    with open(os.open(os.path.dirname(path), os.O_TMPFILE | os.O_WRONLY, 0o644), "wb", buffering=0) as file:
        file.write(data(d))
        here, follow = -100, 0x400
        assert ctypes.CDLL(None).linkat(here, f"/proc/self/fd/{file.fileno()}".encode(), here, path.encode(), follow) == 0
        file.write(data(d, 10))


def move_directory(d: Database, source: str, target: str) -> None:
    os.makedirs(source, exist_ok=True)
    os.makedirs(root_of(d), exist_ok=True)
    write(os.path.join(source, NAMES[0]), data(d))
    shutil.rmtree(target, ignore_errors=True)
    os.rename(source, target)


def move_in(d: Database) -> None:
    """Moves a tree from outside into the key's directory."""
    source = d.scratch().path
    os.makedirs(source + "/b/c")
    write(source + "/b/c/note", data(d))
    move_directory(d, source, root_of(d) + "/a")


def link_to_file(d: Database) -> None:
    target, link = existing(d), vacant(root_of(d) + "/link")
    os.symlink(os.path.relpath(target, root_of(d)), link)


def tree(d: Database) -> dict[str, Any]:
    """Returns all that must be equal in the twins."""
    found: dict[str, Any] = {}
    for directory, directories, files in os.walk(root_of(d)):
        for path in (os.path.join(directory, name) for name in directories + files):
            info = os.lstat(path)
            has = [oct(info.st_mode)]
            if stat.S_ISLNK(info.st_mode):
                has.append(os.readlink(path))
            elif stat.S_ISREG(info.st_mode):
                with open(path, "rb") as file:
                    has.append(hashlib.sha256(file.read()).hexdigest()[:8])
                has.append(str(info.st_mtime_ns) if info.st_mtime < OLD else "")
            found[os.path.relpath(path, root_of(d))] = " ".join(has)
    return dict(sorted(found.items()))


def habit(run: Callable[[Database], Any]) -> Habit:
    def run_and_list(d: Database) -> Any:
        run(d)
        return tree(d)
    return Habit(run_and_list, files=True)


FILE_HABITS = {
    "file-write": habit(lambda d: write(place(d), data(d))),
    "file-empty": habit(lambda d: write(place(d), b"")),
    "file-5-mib": habit(lambda d: write(place(d), data(d, 5 * MIB))),
    "file-append": habit(lambda d: write(place(d), data(d), "ab")),
    "file-overwrite": habit(lambda d: write(existing(d), data(d, 50), "r+b", d.pick(0, 4090, 100_000))),
    "file-truncate": habit(lambda d: os.truncate(existing(d), d.pick(0, 1, 4096, 200_000))),
    "file-replace": habit(lambda d: os.replace(write(place(d) + "~", data(d)), place(d))),
    "file-rename": habit(lambda d: os.replace(existing(d), place(d, 1))),
    "file-copy": habit(lambda d: os.replace(shutil.copy2(existing(d), place(d) + "~"), place(d, 1))),
    "file-delete": habit(lambda d: vacant(place(d))),
    "file-chmod": habit(lambda d: os.chmod(existing(d), d.pick(0o600, 0o640, 0o755))),
    "file-time": habit(lambda d: os.utime(existing(d), ns=(0, d.n * 1_000_000_007))),
    "file-hard-link": habit(lambda d: os.link(existing(d), vacant(root_of(d) + "/second"))),
    "file-symbolic-link": habit(link_to_file),
    "file-unnamed": habit(link_unnamed),
    "file-kept": habit(lambda d: os.pwrite(kept(d, "open")[1], data(d), d.n * 50)),
    "file-mapped": habit(write_mapped),
    "file-and-row": habit(lambda d: (write(place(d), data(d)), d.write())),
    "large-write": habit(write_large),
    "large-overwrite": habit(lambda d: write(large(d), data(d, d.pick(50, 300_000, 700_000, MIB)), "r+b", d.n * 997 % MIB)),
    "large-truncate": habit(lambda d: os.truncate(large(d), os.path.getsize(large(d)) * d.pick(1, 4, 9) // 10)),
    "large-delete": habit(lambda d: vacant(root_of(d) + "/large")),
    "directory-empty": habit(lambda d: os.makedirs(f"{root_of(d)}/empty/{d.n % 3}", 0o750, exist_ok=True)),
    "directory-rename": habit(lambda d: move_directory(d, *[f"{root_of(d)}/{name}" for name in d.pick("ad", "da")])),
    "directory-move-in": habit(move_in),
    "directory-delete": habit(lambda d: shutil.rmtree(f"{root_of(d)}/{d.pick('a', 'a/b', 'd')}", ignore_errors=True)),
}
