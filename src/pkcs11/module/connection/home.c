#define _GNU_SOURCE
#include "home.h"
#include <stddef.h>

#ifdef AS_CLOUDHSM
const char *own_home(void) { return NULL; }
#else
#include <dlfcn.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>

static char home[PATH_MAX];

/* This runs on loading, because the library's path may be relative to the working directory. */
__attribute__((constructor)) static void find_home(void) {
  static const char NAME[] = "/public/libkeyspan_home";
  char library[PATH_MAX];
  Dl_info found;
  if (dladdr(home, &found) == 0 || realpath(found.dli_fname, library) == NULL) return;
  size_t folder = (size_t)(strrchr(library, '/') - library);
  if (folder < sizeof "/public") return;
  size_t length = folder - (sizeof "/public" - 1);
  if (strncmp(library + length, NAME, sizeof NAME - 1) == 0) memcpy(home, library, length);
}

const char *own_home(void) { return home[0] == '\0' ? NULL : home; }
#endif
