#include <errno.h>
#include <stdatomic.h>
#include "control.h"
#include "handles.h"
#include "link.h"
#include "losses.h"
#include "record.h"
#include "sessions.h"
#include "watched-call.h"

static atomic_bool is_initialized;
/* whether this thread is in the module's own code, where it may hold a lock */
static PER_THREAD volatile bool is_busy;

static void find_slot(struct watched_call *call) {
  struct session session;
  if (CALL_FORMATS[call->id].in_session && sessions_find(call->words[0], &session)) {
    call->slot = session.slot;
  }
}

static CK_RV call_library(any_function function, const CK_ULONG *words) {
  is_busy = false;
  CK_RV rv = call_with(function, words);
  is_busy = true;
  return rv;
}

static void perform(struct watched_call *call) {
  /* this call may block for ever, and an injected failure must not wait for it */
  bool blocks = call->id == CALL_C_WaitForSlotEvent;
  if (!blocks) library_enter();
  call->rv = handles_call(call, call_library);
  int error = errno;
  if (call->rv == CKR_OK && sessions_note(call->id, call->words)) link_note_sessions();
  if (!blocks) library_leave();
  if (call->id == CALL_C_Initialize) link_note_directory();
  if (call->rv != CKR_OK) {
    find_slot(call);
    call->blames_login = losses_explain(call);
    if (call->blames_login) call->rv = CKR_USER_NOT_LOGGED_IN;
  } else if (call->id == CALL_C_Initialize || call->id == CALL_C_Finalize) {
    is_initialized = call->id == CALL_C_Initialize;
  }
  errno = error;
}

/* Returns whether the call goes on, or keeps its result. */
static bool obey(struct watched_call *call, struct answer answer) {
  losses_apply(call, answer.losses);
  if (answer.rv == CKR_OK) return true;
  call->rv = answer.rv;
  call->is_injected = true;
  return false;
}

static void perform_if_allowed(struct watched_call *call) {
  find_slot(call);
  if (!obey(call, link_ask_before(call))) return;
  perform(call);
  obey(call, link_ask_after(call));
}

static bool may_fail(enum call_id id) {
  if (id == CALL_C_Finalize || id == CALL_C_WaitForSlotEvent) return false;
  return is_initialized != (id == CALL_C_Initialize);
}

static bool cleans_up(enum call_id id) {
  return id == CALL_C_Finalize || id == CALL_C_CloseSession || id == CALL_C_CloseAllSessions ||
         id == CALL_C_Logout || id == CALL_C_DestroyObject || id == CALL_C_GetSessionInfo;
}

/*
 * Makes a call from a signal handler that has interrupted the module. Usually the handler has
 * called exit, and the program is only cleaning up. Any other call counts as lost.
 */
static CK_RV pass_unwatched(const struct watched_call *call) {
  if (!cleans_up(call->id)) control->lost++;
  return call_with(call->function, call->words);
}

CK_RV forward(struct watched_call *call) {
  if (is_busy) return pass_unwatched(call);
  is_busy = true;
  int error = errno;
  unsigned wishes = link_wishes(call->id);
  if (wishes != 0) record_prepare(call);
  if (wishes & WATCH_CHECK) record_zero_iv(call);
  if ((wishes & WATCH_CHECK) && call->id == CALL_C_DestroyObject) record_before_destruction(call);
  if ((wishes & WATCH_ASK) && may_fail(call->id)) {
    perform_if_allowed(call);
  } else {
    errno = error;
    perform(call);
    error = errno;
  }
  record_finish(call, wishes);
  if (call->id == CALL_C_Finalize && !is_initialized) link_close();
  is_busy = false;
  errno = error;
  return call->rv;
}
