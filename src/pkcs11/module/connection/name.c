#define _GNU_SOURCE
#include "name.h"
#include <errno.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#ifdef __linux__
#include <fcntl.h>
#include <sys/auxv.h>
#include <unistd.h>
#endif

static char first_name[NAME_CHARS + 1];

static const char *or_empty(const char *text) { return text ? text : ""; }

static void set_first_name(const char *path) {
  const char *slash = strrchr(path, '/');
  snprintf(first_name, sizeof first_name, "%.*s", NAME_CHARS, slash ? slash + 1 : path);
}

#ifdef __linux__
#define TEXT_MAX 1024
/* The kernel cuts its own name for a process to this length. */
#define KERNEL_NAME_CHARS 15

const char *get_current_name(void) { return or_empty(program_invocation_short_name); }

const char *get_title(void) { return or_empty(program_invocation_name); }

/* Reads the start of a file, and returns its length. It is empty if the file cannot be read. */
static size_t read_start(const char *path, char text[TEXT_MAX]) {
  memset(text, 0, TEXT_MAX);
  int file = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
  if (file < 0) {
    return 0;
  }
  ssize_t length = read(file, text, TEXT_MAX - 1);
  close(file);
  return length < 0 ? 0 : (size_t)length;
}

/* Node.js and Python's setproctitle give a title to the kernel too. */
static bool is_kernel_name(const char *title) {
  char name[TEXT_MAX];
  read_start("/proc/self/comm", name);
  name[strcspn(name, "\n")] = '\0';
  return strncmp(name, title, KERNEL_NAME_CHARS) == 0;
}

/* A title replaces the arguments too, unlike a name that the parent chose, as with `exec -a`. */
static bool has_title(void) {
  char line[TEXT_MAX];
  size_t length = read_start("/proc/self/cmdline", line);
  size_t second_word = strlen(line) + 1;
  if (second_word < length) {
    return line[second_word] == '\0';
  }
  return strchr(get_title(), ' ') || is_kernel_name(get_title());
}

/* The kernel keeps the path of the executed file behind the environment, where no title reaches. */
static void recover_first_name(void) {
  const char *path = (const char *)getauxval(AT_EXECFN);
  if (!path) {
    return;
  }
  char start[TEXT_MAX];
  read_start(path, start);
  if (strncmp(start, "#!", 2) == 0) {
    char *interpreter = start + strspn(start, "#! \t");
    interpreter[strcspn(interpreter, " \t\n")] = '\0';
    path = interpreter;
  }
  set_first_name(path);
}
#else
const char *get_current_name(void) { return or_empty(getprogname()); }

const char *get_title(void) { return get_current_name(); }
#endif

__attribute__((constructor)) static void remember_first_name(void) {
  set_first_name(get_current_name());
#ifdef __linux__
  if (has_title()) {
    recover_first_name();
  }
#endif
}

const char *get_first_name(void) { return first_name[0] ? first_name : get_current_name(); }
