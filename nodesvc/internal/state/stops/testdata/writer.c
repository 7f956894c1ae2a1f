// Runs SQL in a child process that stops after one of SQLite's system calls. When the test kills that process, the next one starts.
// It is C because the tests kill tens of thousands, and a small process is cheap to fork.
//
// Each process first prints its id and SQLite's version. Then it answers each line of input, whose fields tabs separate:
//
//	run STOP PATH STATEMENT...   "done N", or "stopped N" after STOP system calls and N statements; any line continues it
//	pages                        the size of the database, and after that line its pages as SQLite reads them
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <sqlite3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

enum { LINE_SIZE = 8192, BUSY_MILLISECONDS = 30000 };

static sqlite3 *db;
static char *path;
static int calls_left, statements_done;

static char *next_line(char *line) {
	fflush(stdout);
	if (!fgets(line, LINE_SIZE, stdin)) exit(0);
	return strsep(&line, "\n");
}

// counted returns the result of a system call. If that is the one to stop after, it first waits for the test.
static long counted(long result) {
	if (--calls_left == 0) {
		char line[LINE_SIZE];
		int error = errno;
		printf("stopped %d\n", statements_done);
		next_line(line);
		errno = error;
	}
	return result;
}

static ssize_t counted_pwrite(int fd, const void *bytes, size_t size, off_t at) { return counted(pwrite(fd, bytes, size, at)); }
static int counted_ftruncate(int fd, off_t size) { return counted(ftruncate(fd, size)); }
static int counted_unlink(const char *name) { return counted(unlink(name)); }

// Calls that only ask for a lock, or take a shared one, do not count.
static int counted_fcntl(int fd, int command, struct flock *lock) {
	int result = fcntl(fd, command, lock);
	return command == F_SETLK && lock->l_type != F_RDLCK ? counted(result) : result;
}

// SQLite calls these in place of the C library's. Other processes read the same bytes without a sync, also after a kill.
int fsync(int fd) { return (void)fd, 0; }
int fdatasync(int fd) { return fsync(fd); }

static void check(int code) {
	if (code == SQLITE_OK) return;
	printf("SQLite has failed: %s: %s\n", sqlite3_errstr(code), sqlite3_errmsg(db));
	exit(1);
}

static sqlite3 *connection(void) {
	if (!db) {
		check(sqlite3_open(path, &db));
		check(sqlite3_busy_timeout(db, BUSY_MILLISECONDS));
	}
	return db;
}

static void execute(const char *statement) {
	if (strcmp(statement, "close") == 0) {
		check(sqlite3_close(db));
		db = NULL;
	} else if (strcmp(statement, "lose locks") == 0) { // as POSIX has it when a process closes any descriptor of a file
		if (close(open(path, O_RDONLY)) || close(open(sqlite3_mprintf("%s-shm", path), O_RDONLY))) check(SQLITE_CANTOPEN);
	} else {
		check(sqlite3_exec(connection(), statement, NULL, NULL, NULL));
	}
}

static void run(char *fields) {
	calls_left = atoi(strsep(&fields, "\t"));
	free(path);
	path = strdup(strsep(&fields, "\t"));
	for (statements_done = 0; fields; statements_done++) execute(strsep(&fields, "\t"));
	calls_left = 0;
	printf("done %d\n", statements_done);
}

static void print_pages(void) {
	sqlite3_int64 size;
	unsigned char *pages = sqlite3_serialize(connection(), "main", &size, 0);
	if (!pages) check(SQLITE_ERROR);
	printf("%lld\n", size);
	fwrite(pages, 1, size, stdout);
	sqlite3_free(pages);
}

static _Noreturn void serve(void) {
	printf("%d %s\n", getpid(), sqlite3_libversion());
	for (char line[LINE_SIZE];;) {
		char *fields = next_line(line);
		if (strcmp(strsep(&fields, "\t"), "run") == 0) run(fields);
		else print_pages();
	}
}

int main(void) {
	sqlite3_vfs *vfs = sqlite3_vfs_find(NULL);
	check(vfs->xSetSystemCall(vfs, "pwrite", (sqlite3_syscall_ptr)counted_pwrite));
	check(vfs->xSetSystemCall(vfs, "pwrite64", (sqlite3_syscall_ptr)counted_pwrite));
	check(vfs->xSetSystemCall(vfs, "ftruncate", (sqlite3_syscall_ptr)counted_ftruncate));
	check(vfs->xSetSystemCall(vfs, "unlink", (sqlite3_syscall_ptr)counted_unlink));
	check(vfs->xSetSystemCall(vfs, "fcntl", (sqlite3_syscall_ptr)counted_fcntl));
	int status;
	do {
		if (fork() == 0) serve();
		if (wait(&status) < 0) return 1;
	} while (WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL);
	return status != 0;
}
