#define _GNU_SOURCE
#include "program.h"
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

size_t describe_program(char text[PROGRAM_MAX]) {
#ifdef __linux__
  const char *name = program_invocation_short_name;
#else
  const char *name = getprogname();
#endif
  return (size_t)snprintf(text, PROGRAM_MAX, "%ld %.64s", (long)getpid(), name ? name : "");
}
