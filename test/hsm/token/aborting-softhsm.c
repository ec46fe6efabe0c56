// SoftHSM2 as a build with the C++ library's assertions behaves. REAL is the real library's path,
// and OTHER_FUNCTIONS has a FORWARD for each function that is not defined here.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/sendfile.h>

typedef unsigned long word;
typedef word (*function)(word, word, word, word, word, word, word, word);

enum { CKM_AES_GCM = 0x1087, AAD_LENGTH_WORD = 4, LIST_WORDS = 69 };

// An HSM loads a copy of this library for each token, and each needs a SoftHSM2 of its own.
static void *find(const char *name) {
  static void *library;
  if (!library) {
    char path[32];
    int copy = memfd_create("softhsm2", 0);
    sendfile(copy, open(REAL, O_RDONLY), NULL, INT_MAX);
    snprintf(path, sizeof path, "/proc/self/fd/%d", copy);
    library = dlopen(path, RTLD_NOW);
  }
  return dlsym(library, name);
}

#define FORWARD(name) \
  word name(word a, word b, word c, word d, word e, word f, word g, word h) { \
    return ((function)find(#name))(a, b, c, d, e, f, g, h); \
  }
OTHER_FUNCTIONS

static word begin(const char *name, word session, word *mechanism, word key) {
  if (mechanism[0] == CKM_AES_GCM && ((word *)mechanism[1])[AAD_LENGTH_WORD] == 0) abort();
  return ((function)find(name))(session, (word)mechanism, key, 0, 0, 0, 0, 0);
}

word C_EncryptInit(word session, word *mechanism, word key) {
  return begin(__func__, session, mechanism, key);
}

word C_DecryptInit(word session, word *mechanism, word key) {
  return begin(__func__, session, mechanism, key);
}

word C_GetFunctionList(void ***list) {
  static void *functions[LIST_WORDS];
  word rv = ((word (*)(void ***))find(__func__))(list);
  memcpy(functions, *list, sizeof functions);
  for (int at = 0; at < LIST_WORDS; at++) {
    if (functions[at] == find("C_EncryptInit")) functions[at] = C_EncryptInit;
    if (functions[at] == find("C_DecryptInit")) functions[at] = C_DecryptInit;
  }
  *list = functions;
  return rv;
}
