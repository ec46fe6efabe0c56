/* One of the program's calls, on its way through the module. */
#ifndef WATCHED_CALL_H
#define WATCHED_CALL_H
#include "library.h"

struct watched_call {
  enum call_id id;
  any_function function;
  /* the parameters of the C function; WORDS_MAX of them */
  const CK_ULONG *words;
  /* where it returns to */
  const void *caller;
  /* during a check: its AES-GCM IV, if that was 12 zero bytes before the call */
  const unsigned char *zero_iv;
  /* the size of its output buffer before the call */
  CK_ULONG capacity;
  /* whether it only asks for the length of its output */
  bool is_length_query;
  /* for C_GetAttributeValue: its template before the call, or NULL */
  CK_ATTRIBUTE *buffers;
  /* what the program gets */
  CK_RV rv;
  /* the slot of its session, or NO_SLOT */
  CK_SLOT_ID slot;
  /* the number of the question that preceded it, or 0 */
  uint32_t question;
  /* whether Keyspan chose that, in which case its results mean nothing */
  bool is_injected;
  /* whether its error was replaced, because it came from an injected loss of the login */
  bool blames_login;
  /* whether it names an object by a handle that an injected failure has ended */
  bool has_dead_handle;
};

/* Whether the call has given its results, or their lengths. */
static inline bool has_results(const struct watched_call *call) {
  if (call->is_injected) return false;
  if (call->rv == CKR_OK || call->rv == CKR_BUFFER_TOO_SMALL) return true;
  return call->id == CALL_C_GetAttributeValue &&
         (call->rv == CKR_ATTRIBUTE_SENSITIVE || call->rv == CKR_ATTRIBUTE_TYPE_INVALID);
}

/* Takes a call through the module: its question, the library, and its record (forward.c). */
CK_RV forward(struct watched_call *call);

#define NO_SLOT CK_UNAVAILABLE_INFORMATION

#endif
