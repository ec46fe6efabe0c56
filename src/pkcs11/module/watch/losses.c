#include "losses.h"
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include "link.h"
#include "sessions.h"

/* room for any result of one byte of input */
#define ENDING_BYTES 65536

/* session objects whose CKA_DESTROYABLE is false; added only while no call is inside SoftHSM2 */
static CK_OBJECT_HANDLE hidden[WATCH_HIDDEN_MAX];
static atomic_size_t hidden_count;

static bool is_hidden(CK_OBJECT_HANDLE handle) {
  for (size_t i = 0; i < hidden_count; i++) {
    if (hidden[i] == handle) return true;
  }
  return false;
}

/* SoftHSM2 cannot cancel an operation, but a single-part call ends it, whether it fails or not. */
static void end_operation(CK_SESSION_HANDLE session, enum call_id step) {
  CK_BYTE input = 0, *output = malloc(ENDING_BYTES);
  CK_ULONG length = ENDING_BYTES;
  if (output == NULL) return;
  if (step >= CALL_C_EncryptInit && step <= CALL_C_EncryptFinal) {
    real.C_Encrypt(session, &input, 1, output, &length);
  } else if (step >= CALL_C_DecryptInit && step <= CALL_C_DecryptFinal) {
    real.C_Decrypt(session, &input, 1, output, &length);
  } else if (step >= CALL_C_DigestInit && step <= CALL_C_DigestFinal) {
    real.C_Digest(session, &input, 1, output, &length);
  } else if (step >= CALL_C_SignInit && step <= CALL_C_SignFinal) {
    real.C_Sign(session, &input, 1, output, &length);
  } else if (step >= CALL_C_VerifyInit && step <= CALL_C_VerifyFinal) {
    real.C_Verify(session, &input, 1, &input, 1);
  }
  free(output);
}

static void lose_object(CK_SESSION_HANDLE own, CK_OBJECT_HANDLE object) {
  if (is_hidden(object)) return;
  for (struct session one = {0}; sessions_next(&one);) {
    if (one.init != 0 && one.key == object) end_operation(one.handle, one.init);
  }
  if (real.C_DestroyObject(own, object) == CKR_OK || hidden_count == WATCH_HIDDEN_MAX) return;
  hidden[hidden_count] = object;
  hidden_count++;
}

/* The search needs a session of its own, because the program's may have an operation. */
static void lose_session_objects(CK_SLOT_ID slot) {
  CK_SESSION_HANDLE own;
  if (real.C_OpenSession(slot, CKF_SERIAL_SESSION | CKF_RW_SESSION, NULL, NULL, &own)) return;
  CK_ATTRIBUTE not_on_token = {CKA_TOKEN, &(CK_BBOOL){CK_FALSE}, sizeof(CK_BBOOL)};
  CK_OBJECT_HANDLE object;
  CK_ULONG count;
  if (real.C_FindObjectsInit(own, &not_on_token, 1) == CKR_OK) {
    while (real.C_FindObjects(own, &object, 1, &count) == CKR_OK && count == 1) {
      lose_object(own, object);
    }
  }
  real.C_CloseSession(own);
}

static bool is_first_of_token(const struct session *session) {
  struct session one = {0};
  while (sessions_next(&one) && one.slot != session->slot) {
  }
  return one.handle == session->handle;
}

static void close_session(CK_SESSION_HANDLE handle) {
  if (real.C_CloseSession(handle) == CKR_OK) sessions_note(CALL_C_CloseSession, &handle);
}

void losses_apply(const struct watched_call *call, unsigned losses) {
  if (losses == 0) return;
  bool in_session = CALL_FORMATS[call->id].in_session;
  CK_SLOT_ID slot = in_session ? call->slot : call->words[0];
  library_lock();
  if (in_session && (losses & LOSES_OPERATION)) end_operation(call->words[0], call->id);
  if (in_session && (losses & LOSES_SESSION)) close_session(call->words[0]);
  for (struct session one = {0}; sessions_next(&one);) {
    if ((losses & LOSES_OBJECTS) && is_first_of_token(&one)) lose_session_objects(one.slot);
    if (one.slot != slot && call->id != CALL_C_GetSlotList) continue;
    if (losses & LOSES_TOKEN) close_session(one.handle);
    if (!(losses & LOSES_LOGIN) || sessions_have_lost_login(one.slot)) continue;
    real.C_Logout(one.handle);
    sessions_lose_login(one.slot);
  }
  library_unlock();
  link_note_sessions();
}

static CK_RV call_with(const struct watched_call *call, const CK_ULONG *w) {
  return call->function(w[0], w[1], w[2], w[3], w[4], w[5], w[6], w[7]);
}

/* A search that returns nothing has ended, so a page of hidden objects is skipped. */
static CK_RV find_visible(const struct watched_call *call) {
  CK_OBJECT_HANDLE *found = (CK_OBJECT_HANDLE *)call->words[1];
  CK_ULONG *count = (CK_ULONG *)call->words[3];
  for (;;) {
    CK_RV rv = call_with(call, call->words);
    if (rv != CKR_OK || *count == 0) return rv;
    CK_ULONG kept = 0;
    for (CK_ULONG i = 0; i < *count; i++) {
      if (!is_hidden(found[i])) found[kept++] = found[i];
    }
    *count = kept;
    if (kept > 0) return rv;
  }
}

CK_RV losses_call(const struct watched_call *call) {
  if (hidden_count == 0) return call_with(call, call->words);
  if (call->id == CALL_C_FindObjects) return find_visible(call);
  CK_ULONG words[WORDS_MAX];
  memcpy(words, call->words, sizeof words);
  for (unsigned i = 0; i < WORDS_MAX; i++) {
    if ((WATCH_CALLS[call->id].objects >> i & 1) && is_hidden(words[i])) words[i] = 0;
  }
  CK_RV rv = call_with(call, words);
  /* SoftHSM2 then reuses its handles */
  if (rv == CKR_OK && (call->id == CALL_C_Finalize || call->id == CALL_C_Initialize)) {
    hidden_count = 0;
  }
  return rv;
}

bool losses_explain(const struct watched_call *call) {
  switch (call->rv) {
    case CKR_KEY_HANDLE_INVALID:
    case CKR_OBJECT_HANDLE_INVALID:
    case CKR_OPERATION_NOT_INITIALIZED:
    case CKR_UNWRAPPING_KEY_HANDLE_INVALID:
    case CKR_WRAPPING_KEY_HANDLE_INVALID:
      return sessions_have_lost_login(call->slot);
    default:
      return false;
  }
}
