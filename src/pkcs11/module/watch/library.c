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

/* The protocol has no number for these functions, so they are not recorded. */
#define CALL_C_GetFunctionStatus 0
#define CALL_C_CancelFunction 0
#define CALL_C_GetFunctionList 0
#define CALL_C_GetInterfaceList 0
#define CALL_C_GetInterface 0
/* It has another number for this form of the label. */
#define CALL_C_InitToken CALL_C_InitToken2
#define CALL_ID(name, parameters) CALL_##name,
const enum call_id CALL_IDS[] = {ALL_FUNCTIONS(CALL_ID)};

struct function_list library_functions;
any_function variants[VARIANTS][FUNCTIONS_OF_3_2];
bool library_has_instances;
PER_THREAD CK_ULONG current_tag;
CK_FUNCTION_LIST_3_2 real;
_Static_assert(sizeof real == sizeof library_functions, "both must have every function");
static void *library;
static char failure[256];
static atomic_ulong inside;
static atomic_bool is_locked;

static CK_RV route(enum position position, CK_ULONG *words) {
  bool in_session = CALL_FORMATS[CALL_IDS[position]].in_session;
  CK_ULONG tag = in_session ? find_tag(words[0]) : current_tag;
  any_function function =
      find_variant(position, ((tag >> TAG_SHIFT) ^ UNTAGGED_VARIANT) % VARIANTS);
  if (function == NULL) return CKR_FUNCTION_NOT_SUPPORTED;
  if (in_session) words[0] ^= tag;
  CK_RV rv = call_with(function, words);
  if (rv == CKR_OK && position == AT_C_OpenSession) *(CK_SESSION_HANDLE *)words[4] ^= tag;
  return rv;
}

#define ROUTE(name, parameters) \
  static CK_RV route_##name(WORDS) { \
    return route(AT_##name, (CK_ULONG[]){a, b, c, d, e, f, g, h, i, j}); \
  }
ALL_FUNCTIONS(ROUTE)
#define ROW(name, parameters) route_##name,
const struct function_list library_routes = {.at = {ALL_FUNCTIONS(ROW)}};

static const struct function_list *get_list(void) {
  any_function get = library_functions.at[AT_C_GetFunctionList];
  const struct function_list *list;
  return get && call_with(get, (CK_ULONG[WORDS_MAX]){(CK_ULONG)&list}) == CKR_OK ? list : NULL;
}

static void find_functions(void) {
  any_function *found = library_functions.at;
  for (unsigned i = 0; i < FUNCTIONS_OF_3_2; i++) found[i] = (any_function)dlsym(library, NAMES[i]);
  /* the program must not see the error for a missing name */
  dlerror();
  const struct function_list *list = get_list(), *second = list ? get_list() : NULL;
  if (list == NULL) return;
  library_has_instances = second && second->at[AT_C_Initialize] != list->at[AT_C_Initialize];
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
  library_has_instances = false;
  if (library != NULL) find_functions();
  memcpy(&real, library_has_instances ? &library_routes : &library_functions, sizeof real);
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
  if (library_has_instances) return real.C_SessionCancel(session, operations) == CKR_OK;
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
