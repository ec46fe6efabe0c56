#include "losses.h"
#include "control.h"
#include "handles.h"
#include "link.h"
#include "operations.h"
#include "sessions.h"

enum selection { IN_SESSION = 0, ON_TOKEN = 1, ONLY_PRIVATE = 2 };

static void destroy(const struct session *own, CK_OBJECT_HANDLE object) {
  for (struct session one = {0}; sessions_next(&one);) {
    bool uses_it = one.init != 0 && one.key == object && one.slot == own->slot;
    if (uses_it) operation_end(one.handle, one.init);
  }
  if (real.C_DestroyObject(own->handle, object) != CKR_OK) handles_end(own->slot, object, HIDDEN);
}

/*
 * Destroys session objects, or ends the handles of token objects. The search needs a session of its
 * own, because the program's may have an operation.
 */
static void lose_objects(CK_SLOT_ID slot, enum selection selection) {
  struct session own = {.slot = slot};
  if (real.C_OpenSession(slot, CKF_SERIAL_SESSION | CKF_RW_SESSION, NULL, NULL, &own.handle) &&
      real.C_OpenSession(slot, CKF_SERIAL_SESSION, NULL, NULL, &own.handle)) {
    return;
  }
  CK_ATTRIBUTE search[] = {{CKA_TOKEN, &(CK_BBOOL){selection & ON_TOKEN}, sizeof(CK_BBOOL)},
                           {CKA_PRIVATE, &(CK_BBOOL){CK_TRUE}, sizeof(CK_BBOOL)}};
  CK_OBJECT_HANDLE object;
  CK_ULONG count;
  if (real.C_FindObjectsInit(own.handle, search, selection & ONLY_PRIVATE ? 2 : 1) == CKR_OK) {
    while (real.C_FindObjects(own.handle, &object, 1, &count) == CKR_OK && count == 1) {
      if (selection & ON_TOKEN) handles_end(slot, object, STALE);
      else destroy(&own, object);
    }
    real.C_FindObjectsFinal(own.handle);
  }
  real.C_CloseSession(own.handle);
}

/* PKCS #11 says that a logout ends private handles and session objects. Not every library does. */
static void lose_login(const struct session *session) {
  lose_objects(session->slot, IN_SESSION | ONLY_PRIVATE);
  lose_objects(session->slot, ON_TOKEN | ONLY_PRIVATE);
  real.C_Logout(session->handle);
  sessions_lose_login(session->slot);
}

static bool is_first_of_token(const struct session *session) {
  struct session one = {0};
  while (sessions_next(&one) && one.slot != session->slot) {
  }
  return one.handle == session->handle;
}

/* No handle outlives the last session on its token. */
static void close_session(CK_SLOT_ID slot, CK_SESSION_HANDLE handle) {
  if ((control->flags & WATCH_DRILL) && sessions_count(slot) == 1) lose_objects(slot, ON_TOKEN);
  if (real.C_CloseSession(handle) == CKR_OK) sessions_note(CALL_C_CloseSession, &handle);
}

void losses_apply(const struct watched_call *call, unsigned losses) {
  if (losses == 0) return;
  bool in_session = CALL_FORMATS[call->id].in_session;
  CK_SLOT_ID slot = in_session ? call->slot : call->words[0];
  library_lock();
  if (in_session && (losses & LOSES_OPERATION)) operation_end(call->words[0], call->id);
  if (in_session && (losses & LOSES_SESSION)) close_session(slot, call->words[0]);
  for (struct session one = {0}; sessions_next(&one);) {
    if ((losses & LOSES_OBJECTS) && is_first_of_token(&one)) lose_objects(one.slot, IN_SESSION);
    if (one.slot != slot && call->id != CALL_C_GetSlotList) continue;
    if (losses & LOSES_TOKEN) close_session(one.slot, one.handle);
    if ((losses & LOSES_LOGIN) && !sessions_have_lost_login(one.slot)) lose_login(&one);
  }
  library_unlock();
  link_note_sessions();
}

bool losses_explain(const struct watched_call *call) {
  if (call->has_dead_handle) return sessions_have_lost_login(call->slot);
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
