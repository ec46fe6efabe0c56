#define _GNU_SOURCE
#include "program.h"
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>
#include "name.h"

size_t describe_program(char text[PROGRAM_MAX]) {
  long pid = (long)getpid();
  const char *name = get_first_name();
  if (strncmp(name, get_current_name(), NAME_CHARS) == 0) {
    return (size_t)snprintf(text, PROGRAM_MAX, "%ld %.*s", pid, NAME_CHARS, name);
  }
  return (size_t)snprintf(text, PROGRAM_MAX, "%ld %.*s%c%.*s%c%.*s", pid, NAME_CHARS, name, '\0',
                          NAME_CHARS, get_current_name(), '\0', NAME_CHARS, get_title());
}

/* The process id alone would not do, because it repeats in containers. */
static unsigned long long create_run_id(void) {
  struct timespec now = {0};
  clock_gettime(CLOCK_REALTIME, &now);
  unsigned long long ns = (unsigned long long)now.tv_sec * 1000000000 + (unsigned long)now.tv_nsec;
  return ns ^ ((unsigned long long)getpid() << 26);
}

size_t describe_run(char text[PROGRAM_MAX]) {
  static atomic_ullong id, connections;
  unsigned long long unset = 0;
  atomic_compare_exchange_strong(&id, &unset, create_run_id());
  return (size_t)snprintf(text, PROGRAM_MAX, "run %012llx %llu", id & 0xffffffffffff,
                          atomic_fetch_add(&connections, 1));
}
