/* The watched library, loaded into the program's own process. */
#ifndef LIBRARY_H
#define LIBRARY_H
#include "tables.h"

#define EXPORTED __attribute__((visibility("default")))

/* LeakSanitizer can crash on the thread-local storage that glibc allocates at its first use. */
#ifdef __GLIBC__
#define PER_THREAD _Thread_local __attribute__((tls_model("initial-exec")))
#else
#define PER_THREAD _Thread_local
#endif

#define MESSAGE_FUNCTIONS(F, verb) \
  F(C_Message##verb##Init, ()) \
  F(C_##verb##Message, ()) \
  F(C_##verb##MessageBegin, ()) \
  F(C_##verb##MessageNext, ()) \
  F(C_Message##verb##Final, ())

/* Every function, in the order of the longest list. */
#define ALL_FUNCTIONS(F) \
  CK_FUNCTIONS(F) \
  CK_FUNCTIONS_3_0(F) \
  MESSAGE_FUNCTIONS(F, Encrypt) \
  MESSAGE_FUNCTIONS(F, Decrypt) \
  MESSAGE_FUNCTIONS(F, Sign) \
  MESSAGE_FUNCTIONS(F, Verify) \
  CK_FUNCTIONS_3_2(F)

#define POSITION(name, parameters) AT_##name,
enum position { ALL_FUNCTIONS(POSITION) FUNCTIONS_OF_3_2 };
#define FUNCTIONS_OF_2_40 AT_C_GetInterfaceList
#define FUNCTIONS_OF_3_0 AT_C_EncapsulateKey

/* The protocol's number for each position, or 0. */
extern const enum call_id CALL_IDS[];

/* Every parameter of PKCS #11 fits in a word, and no function has more than ten. */
#define WORDS_MAX 10
#define WORDS \
  CK_ULONG a, CK_ULONG b, CK_ULONG c, CK_ULONG d, CK_ULONG e, CK_ULONG f, CK_ULONG g, CK_ULONG h, \
      CK_ULONG i, CK_ULONG j
typedef CK_RV (*any_function)(WORDS);

static inline CK_RV call_with(any_function function, const CK_ULONG *w) {
  return function(w[0], w[1], w[2], w[3], w[4], w[5], w[6], w[7], w[8], w[9]);
}

/* A function list of any version. Older versions end earlier. */
struct function_list {
  CK_VERSION version;
  any_function at[FUNCTIONS_OF_3_2];
};

/* The functions that the library exports, completed from its list of 2.40. Others are NULL. */
extern struct function_list library_functions;
/* The library's functions with their types, for the module's own calls. */
extern CK_FUNCTION_LIST_3_2 real;

/*
 * A library's lists may differ in a function, as they often do in C_GetInfo. So each function has
 * several entry points. The first leads to `library_functions`, and the others to `variants`. If
 * the library has instances, each variant is one of them.
 */
#define VARIANTS 16
extern any_function variants[VARIANTS][FUNCTIONS_OF_3_2];

static inline any_function find_variant(enum position position, unsigned variant) {
  return variant ? variants[variant][position] : library_functions.at[position];
}

/* See instances.h. Inside the module, the upper bits of a session handle name its instance. */
extern bool library_has_instances;
#define TAG_SHIFT (6 * sizeof(CK_ULONG))
/* that of the first list that a program gets */
#define UNTAGGED_VARIANT 1
/* that of the instance that this thread is calling */
extern PER_THREAD CK_ULONG current_tag;

static inline CK_ULONG make_tag(CK_ULONG variant) {
  return (variant ^ UNTAGGED_VARIANT) << TAG_SHIFT;
}
static inline CK_ULONG find_tag(CK_SESSION_HANDLE session) {
  return session >> TAG_SHIFT << TAG_SHIFT;
}
static inline bool is_of_current_instance(CK_SESSION_HANDLE session) {
  return !library_has_instances || find_tag(session) == current_tag;
}

/* These lead to the instance that has the session, or else to the current one. */
extern const struct function_list library_routes;

/* Returns the library's function at a position in one of its own lists. */
any_function library_resolve(const struct function_list *list, enum position position);

/* Cancels the operations that CKF_ flags name. Returns false if the library cannot do that. */
bool library_cancel(CK_SESSION_HANDLE session, CK_FLAGS operations);

/* The switch's library replaces the audit library's, which may be another build. */
void library_load(const char *path);

/* Prints why the library could not be loaded. */
void library_report(void);

/* Brackets each of the program's calls. */
void library_enter(void);
void library_leave(void);

/*
 * Waits until no call is inside the library, and keeps new ones out. SoftHSM2 frees sessions and
 * objects even while another thread uses them.
 */
void library_lock(void);
void library_unlock(void);

#endif
