#include "handles.h"
#include <stdatomic.h>
#include <string.h>
#include "control.h"
#include "sessions.h"

struct ended {
  CK_SLOT_ID slot;
  CK_OBJECT_HANDLE handle;
  /* 0 once the library has given the program this handle again */
  _Atomic enum ending ending;
};

/* grows only while no call is inside the library */
static struct ended all[WATCH_HIDDEN_MAX];
static atomic_size_t count;

static struct ended *find(CK_SLOT_ID slot, CK_OBJECT_HANDLE handle) {
  for (size_t i = 0, end = count; i < end; i++) {
    if (all[i].handle == handle && all[i].slot == slot) return all + i;
  }
  return NULL;
}

void handles_end(CK_SLOT_ID slot, CK_OBJECT_HANDLE handle, enum ending ending) {
  struct ended *one = find(slot, handle);
  if (one == NULL && count < WATCH_HIDDEN_MAX) one = all + count++;
  if (one != NULL) *one = (struct ended){slot, handle, ending};
}

/* Outside a drill, the library decides whether a stale handle works after a new login. */
static bool is_dead(CK_SLOT_ID slot, CK_OBJECT_HANDLE handle) {
  const struct ended *one = find(slot, handle);
  if (one == NULL || one->ending == 0) return false;
  return one->ending == HIDDEN || (control->flags & WATCH_DRILL) || sessions_have_lost_login(slot);
}

/* A search that returns nothing has ended, so a page of hidden objects is skipped. */
static CK_RV find_visible(const struct watched_call *call, library_caller call_library) {
  CK_OBJECT_HANDLE *found = (CK_OBJECT_HANDLE *)call->words[1];
  CK_ULONG *found_count = (CK_ULONG *)call->words[3];
  for (;;) {
    CK_RV rv = call_library(call->function, call->words);
    if (rv != CKR_OK || *found_count == 0) return rv;
    CK_ULONG kept = 0;
    for (CK_ULONG i = 0; i < *found_count; i++) {
      struct ended *one = find(call->slot, found[i]);
      if (one != NULL && one->ending == HIDDEN) continue;
      if (one != NULL) one->ending = 0;
      found[kept++] = found[i];
    }
    *found_count = kept;
    if (kept > 0) return rv;
  }
}

size_t handles_list_created(const struct watched_call *call, CK_OBJECT_HANDLE into[2]) {
  /* without a buffer for its ciphertext, it only asks for the length */
  if (call->id == CALL_C_EncapsulateKey && call->words[5] == 0) return 0;
  size_t created = 0;
  for (unsigned i = 0; i < WORDS_MAX; i++) {
    /* mechanisms that derive several keys return them in their parameter, and accept NULL here */
    if (!(WATCH_CALLS[call->id].created >> i & 1) || call->words[i] == 0) continue;
    into[created++] = *(const CK_OBJECT_HANDLE *)call->words[i];
  }
  return created;
}

/* Some libraries give a new object the number of an old one. */
static void revive_created(const struct watched_call *call) {
  CK_OBJECT_HANDLE created[2];
  for (size_t i = handles_list_created(call, created); i-- > 0;) {
    struct ended *one = find(call->slot, created[i]);
    if (one != NULL) one->ending = 0;
  }
}

static CK_RV call_with_handles(struct watched_call *call, library_caller call_library) {
  struct session session;
  if (sessions_find(call->words[0], &session)) call->slot = session.slot;
  if (call->id == CALL_C_FindObjects) return find_visible(call, call_library);
  CK_ULONG words[WORDS_MAX];
  memcpy(words, call->words, sizeof words);
  for (unsigned i = 0; i < WORDS_MAX; i++) {
    if (!(WATCH_CALLS[call->id].objects >> i & 1) || !is_dead(call->slot, words[i])) continue;
    /* no object has this handle, so the library answers with its own error */
    words[i] = 0;
    call->has_dead_handle = true;
  }
  CK_RV rv = call_library(call->function, words);
  if (rv == CKR_OK) revive_created(call);
  return rv;
}

CK_RV handles_call(struct watched_call *call, library_caller call_library) {
  const struct watched_format *format = &WATCH_CALLS[call->id];
  if (count > 0 && (format->objects || format->created || call->id == CALL_C_FindObjects)) {
    return call_with_handles(call, call_library);
  }
  CK_RV rv = call_library(call->function, call->words);
  /* handles then begin again */
  if (rv == CKR_OK && (call->id == CALL_C_Finalize || call->id == CALL_C_Initialize)) count = 0;
  return rv;
}
