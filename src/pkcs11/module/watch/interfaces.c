/*
 * What the program sees of the module: its exported functions, and a copy of each of the library's
 * function lists. In a copy, every function is replaced by an entry point that watches it.
 */
#include <pthread.h>
#include <string.h>
#include "forward.h"
#include "link.h"

/*
 * A library's lists may differ in a function, as they often do in C_GetInfo. So each function has
 * several entry points. The first leads to `library_functions`, and the others to `variants`.
 */
#define VARIANTS 4
#define COPIES_MAX 16

struct copy {
  const struct function_list *original;
  struct function_list list;
  unsigned filled;
  CK_INTERFACE interface;
};

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static any_function variants[FUNCTIONS_OF_3_2][VARIANTS];
static struct copy copies[COPIES_MAX];

static CK_RV enter(enum position position, unsigned variant, const CK_ULONG *words);

#define ENTRY_POINT(name, variant) \
  static CK_RV name##_##variant(WORDS) { \
    return enter(AT_##name, variant, (CK_ULONG[]){a, b, c, d, e, f, g, h, i, j}); \
  }
#define DEFINE(name, parameters) \
  ENTRY_POINT(name, 0) ENTRY_POINT(name, 1) ENTRY_POINT(name, 2) ENTRY_POINT(name, 3)
ALL_FUNCTIONS(DEFINE)

#define ROW(name, parameters) {name##_0, name##_1, name##_2, name##_3},
static const any_function ENTRY_POINTS[][VARIANTS] = {ALL_FUNCTIONS(ROW)};

/* Programs choose 3.x if they find C_GetInterface, so the build for 2.40 must not export it. */
#define EXPORT(name, parameters) \
  EXPORTED CK_RV exported_##name(WORDS) __asm__(#name) __attribute__((alias(#name "_0")));
#ifdef HAS_INTERFACES
ALL_FUNCTIONS(EXPORT)
#else
CK_FUNCTIONS(EXPORT)
#endif

/* The protocol has no number for these functions, so they are not recorded. */
#define CALL_C_GetFunctionStatus 0
#define CALL_C_CancelFunction 0
#define CALL_C_GetFunctionList 0
#define CALL_C_GetInterfaceList 0
#define CALL_C_GetInterface 0
/* It has another number for this form of the label. */
#define CALL_C_InitToken CALL_C_InitToken2
#define CALL_ID(name, parameters) CALL_##name,
static const enum call_id CALL_IDS[] = {ALL_FUNCTIONS(CALL_ID)};

static any_function find_entry_point(enum position position, any_function function) {
  if (function == NULL) return NULL;
  if (function == library_functions.at[position]) return ENTRY_POINTS[position][0];
  for (unsigned i = 1; i < VARIANTS; i++) {
    if (variants[position][i] == NULL) variants[position][i] = function;
    if (variants[position][i] == function) return ENTRY_POINTS[position][i];
  }
  link_note_unwatched();
  return function;
}

/* Copies the first functions of a list. Returns NULL if there are too many lists. */
static struct copy *copy_list(const struct function_list *original, unsigned count) {
  for (struct copy *copy = copies; copy < copies + COPIES_MAX; copy++) {
    if (copy->original == NULL) *copy = (struct copy){original, .list.version = original->version};
    if (copy->original != original) continue;
    for (; copy->filled < count; copy->filled++) {
      any_function function = library_resolve(original, copy->filled);
      copy->list.at[copy->filled] = find_entry_point(copy->filled, function);
    }
    return copy;
  }
  link_note_unwatched();
  return NULL;
}

/* The layout of a vendor's interface is unknown, so the program gets the original. */
static CK_INTERFACE *copy_interface(CK_INTERFACE *original) {
  if (strcmp((const char *)original->pInterfaceName, "PKCS 11") != 0) return original;
  CK_VERSION version = *(const CK_VERSION *)original->pFunctionList;
  unsigned count = version.minor < 2 ? FUNCTIONS_OF_3_0 : FUNCTIONS_OF_3_2;
  if (version.major < 3) count = FUNCTIONS_OF_2_40;
  struct copy *copy = copy_list(original->pFunctionList, count);
  if (copy == NULL) return original;
  if (copy->interface.pFunctionList == NULL) {
    copy->interface = (CK_INTERFACE){original->pInterfaceName, &copy->list, original->flags};
  }
  return &copy->interface;
}

/* Replaces the lists that a call has returned with their copies. */
static void replace_lists(enum position position, const CK_ULONG *words) {
  pthread_mutex_lock(&mutex);
  if (position == AT_C_GetFunctionList) {
    struct function_list **list = (struct function_list **)words[0];
    struct copy *copy = copy_list(*list, FUNCTIONS_OF_2_40);
    if (copy != NULL) *list = &copy->list;
  } else if (position == AT_C_GetInterface) {
    CK_INTERFACE **interface = (CK_INTERFACE **)words[2];
    *interface = copy_interface(*interface);
  } else if (position == AT_C_GetInterfaceList && words[0] != 0) {
    CK_INTERFACE *all = (CK_INTERFACE *)words[0];
    for (CK_ULONG i = 0; i < *(CK_ULONG *)words[1]; i++) all[i] = *copy_interface(all + i);
  }
  pthread_mutex_unlock(&mutex);
}

static void in_child(void) { pthread_mutex_init(&mutex, NULL); }
__attribute__((constructor)) static void guard_forks(void) { pthread_atfork(NULL, NULL, in_child); }

static CK_RV enter(enum position position, unsigned variant, const CK_ULONG *words) {
  if (real.C_GetFunctionList == NULL) {
    library_report();
    return CKR_GENERAL_ERROR;
  }
  any_function function = variant ? variants[position][variant] : library_functions.at[position];
  if (function == NULL) return CKR_FUNCTION_NOT_SUPPORTED;
  if (CALL_IDS[position] != 0) {
    return forward(&(struct watched_call){CALL_IDS[position], function, words, .slot = NO_SLOT});
  }
  CK_RV rv = call_with(function, words);
  if (rv == CKR_OK) replace_lists(position, words);
  return rv;
}
