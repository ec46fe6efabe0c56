#define _GNU_SOURCE
#include "library.h"
#include <dlfcn.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include "socket.h"

/* native-config/redirect/audit.c answers a search for this name with the library that it hides */
#define HIDDEN_LIBRARY "/proc/keyspan/softhsm2"

#define NAME(name, parameters) #name,
static const char *const NAMES[] = {ALL_FUNCTIONS(NAME)};

struct function_list library_functions;
CK_FUNCTION_LIST_3_2 real;
_Static_assert(sizeof real == sizeof library_functions, "both must have every function");
static void *library;
static char failure[256];
static atomic_ulong inside;
static atomic_bool is_locked;

static void find_functions(void) {
  any_function *found = library_functions.at;
  for (unsigned i = 0; i < FUNCTIONS_OF_3_2; i++) found[i] = (any_function)dlsym(library, NAMES[i]);
  /* the program must not see the error for a missing name */
  dlerror();
  const struct function_list *list;
  if (found[AT_C_GetFunctionList] == NULL) return;
  if (call_with(found[AT_C_GetFunctionList], (CK_ULONG[WORDS_MAX]){(CK_ULONG)&list})) return;
  for (unsigned i = 0; i < FUNCTIONS_OF_2_40; i++) {
    if (found[i] == NULL) found[i] = list->at[i];
  }
}

void library_load(const char *path) {
  void *before = library;
  library = dlopen(path, RTLD_NOW | RTLD_LOCAL);
  snprintf(failure, sizeof failure, "%s", library ? "it has no C_GetFunctionList" : dlerror());
  if (before != NULL) dlclose(before);
  library_functions = (struct function_list){0};
  if (library != NULL) find_functions();
  memcpy(&real, &library_functions, sizeof real);
}

void library_report(void) {
  fprintf(stderr, "Keyspan cannot load the PKCS #11 library: %s\n", failure);
}

/* The loader fills in some lists by name. They lead back to this module if it is global. */
any_function library_resolve(const struct function_list *list, enum position position) {
  any_function listed = list->at[position], exported = library_functions.at[position];
  Dl_info symbol;
  bool is_bound_elsewhere = exported != NULL && listed != exported &&
                            dladdr((void *)listed, &symbol) && symbol.dli_sname != NULL &&
                            strcmp(symbol.dli_sname, NAMES[position]) == 0;
  return is_bound_elsewhere ? exported : listed;
}

bool library_cancel(CK_SESSION_HANDLE session, CK_FLAGS operations) {
  CK_INTERFACE *standard;
  if (real.C_GetInterface == NULL) return false;
  if (real.C_GetInterface((CK_UTF8CHAR *)"PKCS 11", NULL, &standard, 0) != CKR_OK) return false;
  const struct function_list *list = standard->pFunctionList;
  any_function cancel = list->version.major < 3 ? NULL : library_resolve(list, AT_C_SessionCancel);
  return cancel != NULL && call_with(cancel, (CK_ULONG[WORDS_MAX]){session, operations}) == CKR_OK;
}

/* The threads that were inside do not exist in a child. */
static void in_child(void) {
  inside = 0;
  is_locked = false;
}

/* It is loaded when the program expects it: before a chroot, and before its exit handlers. */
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
