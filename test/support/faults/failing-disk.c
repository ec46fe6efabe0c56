/* A preloaded library that fails the calls by which SQLite changes the store's files.
 * The file that FAILING_DISK names has "CALL ERRNO FIRST LAST": of the calls of that kind since
 * the file appeared, those from FIRST to LAST fail. Each failure adds "!" to the file. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static int is_store_file(int fd) {
  char link[64], path[4096] = "";
  snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
  if (readlink(link, path, sizeof path - 1) < 0) return 0;
  const char *name = strrchr(path, '/');
  return name && (!strcmp(name, "/store.db") || !strcmp(name, "/store.db-journal"));
}

/* Counts by appending a character for each call, so that a new file starts again at 1. */
static int fails(const char *call, int fd) {
  const char *path = getenv("FAILING_DISK");
  FILE *file = path && is_store_file(fd) ? fopen(path, "r+") : NULL;
  if (!file) return 0;
  char wanted[16];
  int code, first, last, is_failing = 0;
  if (fscanf(file, "%15s %d %d %d", wanted, &code, &first, &last) == 4 && !strcmp(wanted, call)) {
    long start = ftell(file);
    fseek(file, 0, SEEK_END);
    long count = ftell(file) - start + 1;
    is_failing = count >= first && count <= last;
    fputc(is_failing ? '!' : '.', file);
  }
  fclose(file);
  if (is_failing) errno = code;
  return is_failing;
}

#define NEXT(name) ((__typeof__(&name))dlsym(RTLD_NEXT, #name))

ssize_t pwrite64(int fd, const void *data, size_t size, off64_t at) {
  return fails("write", fd) ? -1 : NEXT(pwrite64)(fd, data, size, at);
}

int fsync(int fd) { return fails("flush", fd) ? -1 : NEXT(fsync)(fd); }

int fdatasync(int fd) { return fails("flush", fd) ? -1 : NEXT(fdatasync)(fd); }

int ftruncate64(int fd, off64_t size) {
  return fails("truncate", fd) ? -1 : NEXT(ftruncate64)(fd, size);
}
