/*
 * What the program sees of the module: its exported functions, and a copy of each of the library's
 * function lists. In a copy, every function is replaced by an entry point that watches it.
 */
#include <pthread.h>
#include <string.h>
#include "caller.h"
#include "instances.h"
#include "link.h"

#define COPIES_MAX (2 * VARIANTS)

struct copy {
  const struct function_list *original;
  struct function_list list;
  unsigned filled;
  CK_INTERFACE interface;
};

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static struct copy copies[COPIES_MAX];

/* The entry points are many, so each does as little as it can. */
__attribute__((noinline)) static CK_RV enter(WORDS, unsigned number, const void *caller);

/* clang-format off */
#define EACH_VARIANT(F, name) \
  F(name, 0) F(name, 1) F(name, 2) F(name, 3) F(name, 4) F(name, 5) F(name, 6) F(name, 7) \
  F(name, 8) F(name, 9) F(name, 10) F(name, 11) F(name, 12) F(name, 13) F(name, 14) F(name, 15)
/* clang-format on */
#define ENTRY_POINT(name, variant) \
  static CK_RV name##_##variant(WORDS) { \
    return enter(a, b, c, d, e, f, g, h, i, j, AT_##name * VARIANTS + variant, CALLER); \
  }
#define DEFINE(name, parameters) EACH_VARIANT(ENTRY_POINT, name)
ALL_FUNCTIONS(DEFINE)

#define CELL(name, variant) name##_##variant,
#define ROW(name, parameters) {EACH_VARIANT(CELL, name)},
static const any_function ENTRY_POINTS[][VARIANTS] = {ALL_FUNCTIONS(ROW)};

/* Programs choose 3.x if they find C_GetInterface, so the build for 2.40 must not export it. */
#define EXPORT(name, parameters) \
  EXPORTED CK_RV exported_##name(WORDS) __asm__(#name) __attribute__((alias(#name "_0")));
#ifdef HAS_INTERFACES
ALL_FUNCTIONS(EXPORT)
#else
CK_FUNCTIONS(EXPORT)
#endif

/* Returns the variant that leads to a function, or VARIANTS if all are taken. */
static unsigned assign_variant(enum position position, any_function function) {
  unsigned variant = 0;
  while (variant < VARIANTS && find_variant(position, variant) != function) {
    if (++variant < VARIANTS && variants[variant][position] == NULL) {
      variants[variant][position] = function;
    }
  }
  return variant;
}

static any_function find_entry_point(const struct function_list *list, enum position position) {
  any_function function = library_resolve(list, position);
  if (function == NULL) return NULL;
  /* an instance is known by its C_Initialize */
  enum position key = library_has_instances ? AT_C_Initialize : position;
  unsigned variant = assign_variant(key, library_resolve(list, key));
  if (variant == VARIANTS) {
    if (position == key) link_note_unwatched();
    return function;
  }
  if (library_has_instances) variants[variant][position] = function;
  return ENTRY_POINTS[position][variant];
}

/* Copies the first functions of a list. Returns NULL if there are too many lists. */
static struct copy *copy_list(const struct function_list *original, unsigned count) {
  for (struct copy *copy = copies; copy < copies + COPIES_MAX; copy++) {
    if (copy->original == NULL) *copy = (struct copy){original, .list.version = original->version};
    if (copy->original != original) continue;
    for (; copy->filled < count; copy->filled++) {
      copy->list.at[copy->filled] = find_entry_point(original, copy->filled);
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

/* opencryptoki 3.23 reports the size of the caller's buffer, even if it has filled only a part. */
static CK_ULONG count_interfaces(any_function get_list, CK_ULONG reported) {
  CK_ULONG count;
  CK_RV rv = call_with(get_list, (CK_ULONG[WORDS_MAX]){0, (CK_ULONG)&count});
  return rv == CKR_OK && count < reported ? count : reported;
}

/* Replaces the lists that a call has returned with their copies. */
static void replace_lists(enum position position, any_function function, const CK_ULONG *words) {
  bool is_list = position == AT_C_GetInterfaceList && words[0] != 0;
  CK_ULONG count = is_list ? count_interfaces(function, *(CK_ULONG *)words[1]) : 0;
  pthread_mutex_lock(&mutex);
  if (position == AT_C_GetFunctionList) {
    struct function_list **list = (struct function_list **)words[0];
    struct copy *copy = copy_list(*list, FUNCTIONS_OF_2_40);
    if (copy != NULL) *list = &copy->list;
  } else if (position == AT_C_GetInterface) {
    CK_INTERFACE **interface = (CK_INTERFACE **)words[2];
    *interface = copy_interface(*interface);
  } else if (is_list) {
    CK_INTERFACE *all = (CK_INTERFACE *)words[0];
    for (CK_ULONG i = 0; i < count; i++) all[i] = *copy_interface(all + i);
  }
  pthread_mutex_unlock(&mutex);
}

static void in_child(void) { pthread_mutex_init(&mutex, NULL); }
__attribute__((constructor)) static void guard_forks(void) { pthread_atfork(NULL, NULL, in_child); }

static CK_RV enter(WORDS, unsigned number, const void *caller) {
  const CK_ULONG words[] = {a, b, c, d, e, f, g, h, i, j};
  enum position position = number / VARIANTS;
  unsigned variant = number % VARIANTS;
  if (real.C_GetFunctionList == NULL) {
    library_report();
    return CKR_GENERAL_ERROR;
  }
  any_function function = find_variant(position, variant);
  if (function == NULL) return CKR_FUNCTION_NOT_SUPPORTED;
  if (CALL_IDS[position] != 0) {
    struct watched_call call = {CALL_IDS[position], function, words, caller, .slot = NO_SLOT};
    return library_has_instances ? instance_forward(variant, position, &call) : forward(&call);
  }
  CK_RV rv = call_with(function, words);
  if (rv == CKR_OK) replace_lists(position, function, words);
  return rv;
}
