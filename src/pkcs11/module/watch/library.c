#define _GNU_SOURCE
#include "library.h"
#include <dlfcn.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <time.h>
#include "socket.h"

/* native-config/redirect/audit.c answers a search for this name with the library that it hides */
#define HIDDEN_LIBRARY "/proc/keyspan/softhsm2"

CK_FUNCTION_LIST real;
static void *library;
static char failure[256];
static atomic_ulong inside;
static atomic_bool is_locked;

void library_load(const char *path) {
  void *before = library;
  library = dlopen(path, RTLD_NOW | RTLD_LOCAL);
  if (before != NULL) dlclose(before);
  real = (CK_FUNCTION_LIST){0};
  if (library == NULL) {
    snprintf(failure, sizeof failure, "%s", dlerror());
    return;
  }
  /* its own list is bound by name, and leads back here if this module is global */
#define LOOK_UP(name, parameters) *(void **)&real.name = dlsym(library, #name);
  CK_FUNCTIONS(LOOK_UP)
  CK_FUNCTION_LIST *list;
  if (real.C_GetFunctionList != NULL && real.C_GetFunctionList(&list) == CKR_OK) {
    real.version = list->version;
  }
}

void library_report(void) { fprintf(stderr, "Keyspan cannot load SoftHSM2: %s\n", failure); }

/* The threads that were inside do not exist in a child. */
static void in_child(void) {
  inside = 0;
  is_locked = false;
}

/* SoftHSM2 is loaded when the program expects it: before a chroot, and before its exit handlers. */
__attribute__((constructor)) static void load(void) {
  pthread_atfork(NULL, NULL, in_child);
  library_load(HIDDEN_LIBRARY);
}

/* At exit the loader keeps the library mapped, so later destructors can still call it. */
__attribute__((destructor)) static void unload(void) {
  if (library != NULL) dlclose(library);
}

static void pause_briefly(void) { nanosleep(&(struct timespec){0, 100000}, NULL); }

void library_enter(void) {
  for (inside++; is_locked; inside++) {
    inside--;
    while (is_locked) pause_briefly();
  }
}

void library_leave(void) { inside--; }

void library_lock(void) {
  while (atomic_exchange(&is_locked, true)) pause_briefly();
  /* a thread that was cancelled during a call never leaves */
  int64_t deadline = now_ms() + timeout_scale(WORK_TIMEOUT_MS);
  while (inside > 0 && now_ms() < deadline) pause_briefly();
}

void library_unlock(void) { is_locked = false; }
