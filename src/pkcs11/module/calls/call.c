#define _POSIX_C_SOURCE 200809L
#include "call.h"
#include <time.h>
#include "caller.h"
#include "direct.h"
#include "faults.h"
#include "inits.h"
#include "connection.h"
#include "mechanism.h"
#include "peer.h"
#include "report.h"
#include "request.h"
#include "socket.h"

#define ATTEMPTS 3

bool is_initialized;

/* Sends C_OpenSession or C_CloseSession to the daemon. */
static CK_RV open_remote(struct connection *connection, const struct session *session,
                         CK_ULONG *remote) {
  struct request open = {.id = CALL_C_OpenSession, .operation = NO_OPERATION};
  open.notes = session_get_notes(session);
  open.values.format = &CALL_FORMATS[open.id];
  open.values.arguments[0].number = session->slot;
  open.values.arguments[1].number = session->flags;
  open.values.results[0] = remote;
  return request_exchange(connection, &open, 0, NULL, 0);
}

/* Copies a session. Returns false for an unknown handle. */
static bool look_up(CK_SESSION_HANDLE handle, struct session *into) {
  pthread_mutex_lock(&module_lock);
  const struct session *session = session_find(handle);
  if (session != NULL) *into = *session;
  pthread_mutex_unlock(&module_lock);
  return session != NULL;
}

/* Finds the daemon's handle for a session, reopening the session if the connection was lost. */
static CK_RV enter(struct connection *connection, CK_SESSION_HANDLE handle, CK_ULONG *remote) {
  struct session found;
  if (!look_up(handle, &found)) return CKR_SESSION_HANDLE_INVALID;
  *remote = found.remote;
  if (found.connection == connection_number(connection)) return CKR_OK;

  faults_note_connection(connection_number(connection));
  CK_ULONG opened;
  CK_RV rv = open_remote(connection, &found, &opened);
  if (rv != CKR_OK) return rv;
  pthread_mutex_lock(&module_lock);
  struct session *session = session_find(handle);
  bool is_first = session != NULL && session->connection != connection_number(connection);
  if (is_first) session_opened(session, connection_number(connection), opened);
  *remote = session == NULL ? 0 : session->remote;
  pthread_mutex_unlock(&module_lock);
  /* another thread opened or closed the session first; an extra session would keep a login alive */
  if (!is_first) request_own(connection, CALL_C_CloseSession, opened, 0, NULL);
  return *remote == 0 ? CKR_SESSION_HANDLE_INVALID : CKR_OK;
}

/* Updates the state of an operation after the daemon's reply. */
static void note_part(const struct request *request, CK_RV rv) {
  struct session *session = session_find(request->values.arguments[0].number);
  if (session == NULL) return;
  enum operation_state *state = session->states + request->operation;
  if (request->part == INIT && rv == CKR_OK) {
    bool is_cancel = request->values.arguments[1].data == NULL;
    *state = is_cancel ? IDLE : STARTED;
    if (is_cancel) return;
    remember_init(request, session);
  } else {
    bool is_over = request->part == LAST && rv == CKR_OK && request->values.is_complete;
    *state = is_over ? IDLE : STARTED;
  }
}

/*
 * After a lost login, the daemon shows only public keys and has forgotten earlier operations.
 * Replaces the resulting errors with CKR_USER_NOT_LOGGED_IN, which is their real cause.
 */
static CK_RV explain(CK_SESSION_HANDLE handle, CK_RV rv) {
  struct session *session = session_find(handle);
  switch (rv) {
    case CKR_KEY_HANDLE_INVALID:
    case CKR_OBJECT_HANDLE_INVALID:
    case CKR_WRAPPING_KEY_HANDLE_INVALID:
    case CKR_UNWRAPPING_KEY_HANDLE_INVALID:
    case CKR_OPERATION_NOT_INITIALIZED:
      if (session != NULL && session_lost_login(session, session->connection)) {
        return CKR_USER_NOT_LOGGED_IN;
      }
      return rv;
    default:
      return rv;
  }
}

/*
 * Takes the held Init that must be sent before a call, if any. In the strict dialect that is the
 * session's only one, because it decides the result of every other call. Needs the lock.
 */
static struct buffer *take_held(struct session *session, enum operation operation, uint32_t *code) {
  for (int i = 0; session != NULL && i < OPERATIONS; i++) {
    bool is_due = (enum operation)i == operation || connection_is_strict();
    struct buffer *init = session->held[i];
    if (!is_due || session->states[i] != HELD || init == NULL) continue;
    *code = session->held_codes[i];
    session->held[i] = NULL;
    session->states[i] = STARTED;
    return init;
  }
  return NULL;
}

/* Waits until no other thread is sending the session's Init, and takes the one that is held. */
static struct buffer *prepare_session(struct request *request, uint32_t *code) {
  static const struct timespec PAUSE = {0, 100000};
  struct session *session;
  pthread_mutex_lock(&module_lock);
  while ((session = session_find(request->values.arguments[0].number)) && session->is_sending) {
    pthread_mutex_unlock(&module_lock);
    nanosleep(&PAUSE, NULL);
    pthread_mutex_lock(&module_lock);
  }
  request->is_strict = connection_is_strict();
  struct buffer *init = take_held(session, request->operation, code);
  pthread_mutex_unlock(&module_lock);
  return init;
}

/* Sends the held Inits of all sessions. */
static void send_held(struct connection *connection) {
  struct session *session;
  pthread_mutex_lock(&module_lock);
  for (CK_ULONG index = 0; (session = session_next(&index)) != NULL;) {
    if (session->connection != connection_number(connection)) continue;
    uint32_t code;
    struct buffer *init = take_held(session, NO_OPERATION, &code);
    if (init == NULL) continue;
    CK_ULONG handle = session->handle, remote = session->remote;
    session->is_sending = true;
    pthread_mutex_unlock(&module_lock);
    request_send_init(connection, remote, init, code);
    buffer_free(init);
    pthread_mutex_lock(&module_lock);
    if ((session = session_find(handle)) != NULL) session->is_sending = false;
  }
  pthread_mutex_unlock(&module_lock);
}

/* In SoftHSM2 an operation that has started outlives its key, and the login. */
static bool can_end_keys(enum call_id id) {
  return id == CALL_C_DestroyObject || id == CALL_C_SetAttributeValue || id == CALL_C_Logout ||
         id == CALL_C_CloseSession || id == CALL_C_CloseAllSessions;
}

/* Tracks whether a session is known to have no operation at all. */
static void note_idle(const struct request *request, CK_RV rv) {
  struct session *session = session_find(request->values.arguments[0].number);
  if (session == NULL) return;
  bool is_part = request->operation != NO_OPERATION;
  if (is_part || request->id == CALL_C_FindObjectsInit) session->is_idle = false;
  bool is_last = is_part && request->part == LAST && request->values.is_complete;
  if (rv == CKR_OK && (is_last || request->id == CALL_C_FindObjectsFinal)) session->is_idle = true;
}

/* Whether the module has refused a step of an operation because of its size. */
static bool is_oversized_step(const struct request *request, CK_RV rv) {
  if (request->operation == NO_OPERATION || request->part == INIT) return false;
  if (request->is_sent) return request->values.is_too_large;
  return rv == CKR_DATA_LEN_RANGE || rv == CKR_HOST_MEMORY;
}

static CK_RV try_once(struct request *request) {
  struct connection *connection = connection_take();
  if (connection == NULL) return peer_refusal(CKR_NO_DAEMON);
  CK_SESSION_HANDLE handle = request->values.arguments[0].number;
  bool in_session = request->values.format->in_session;
  CK_ULONG remote = 0;
  struct buffer *init = NULL;
  uint32_t init_code = 0;
  CK_RV rv = in_session ? enter(connection, handle, &remote) : CKR_OK;
  if (rv == CKR_OK && in_session) init = prepare_session(request, &init_code);
  bool ends_keys = rv == CKR_OK && can_end_keys(request->id) && call_is_strict();
  if (ends_keys) {
    forget_inits();
    send_held(connection);
  }
  if (rv == CKR_OK) rv = request_exchange(connection, request, remote, init, init_code);
  if (ends_keys) forget_inits();
  buffer_free(init);
  if (is_oversized_step(request, rv)) {
    request_own(connection, CALL_C_EndOperation, remote, request->id, NULL);
  }
  if (in_session && rv != CKR_UNSENT) {
    pthread_mutex_lock(&module_lock);
    if (request->operation != NO_OPERATION) note_part(request, rv);
    note_idle(request, rv);
    rv = explain(handle, rv);
    /* a search shows a lost login only by finding less */
    if (rv == CKR_USER_NOT_LOGGED_IN || request->id == CALL_C_FindObjectsInit)
      session_doubt_logins();
    pthread_mutex_unlock(&module_lock);
  }
  connection_release(connection);
  return rv;
}

static bool is_ready(void) {
  pthread_mutex_lock(&module_lock);
  bool found = is_initialized;
  pthread_mutex_unlock(&module_lock);
  return found;
}

bool call_is_strict(void) {
  struct connection *connection = is_ready() ? connection_take() : NULL;
  if (connection == NULL) return false;
  pthread_mutex_lock(&module_lock);
  bool is_strict = connection_is_strict();
  pthread_mutex_unlock(&module_lock);
  connection_release(connection);
  return is_strict;
}

CK_RV bad_arguments(enum call_id id) {
  return report_answer(id, is_ready() ? CKR_ARGUMENTS_BAD : CKR_CRYPTOKI_NOT_INITIALIZED);
}

/* SoftHSM2 refuses more NULL pointers than the standard does, mostly before anything else. */
static bool has_bad_pointer(const struct request *request) {
  const struct values *values = &request->values;
  bool has_null = values->lacks_pointer || values->has_null_input || values->has_null_template;
  if (!has_null) return false;
  if (!call_is_strict()) return values->lacks_pointer;
  switch (request->id) {
    case CALL_C_FindObjectsInit:
    case CALL_C_GenerateKey:
    case CALL_C_GenerateKeyPair:
      return values->lacks_pointer || values->has_null_input;
    /* here it looks at the slot or session first, or never looks at the pointers */
    case CALL_C_InitToken2:
    case CALL_C_InitPIN:
    case CALL_C_SetPIN:
    case CALL_C_Login:
    case CALL_C_EncryptFinal:
    case CALL_C_DecryptFinal:
    case CALL_C_GetOperationState:
    case CALL_C_SetOperationState:
    case CALL_C_SignRecoverInit:
    case CALL_C_SignRecover:
    case CALL_C_VerifyRecoverInit:
    case CALL_C_VerifyRecover:
    case CALL_C_DigestEncryptUpdate:
    case CALL_C_DecryptDigestUpdate:
    case CALL_C_SignEncryptUpdate:
    case CALL_C_DecryptVerifyUpdate:
      return false;
    default:
      return true;
  }
}

/* Makes the call. If the daemon exited before the call was sent, reconnects and retries. */
static CK_RV perform(struct request *request) {
  CK_RV rv = CKR_UNSENT;
  for (int i = 0; i < ATTEMPTS && rv == CKR_UNSENT; i++) {
    rv = is_ready() ? try_once(request) : CKR_CRYPTOKI_NOT_INITIALIZED;
  }
  if (rv == CKR_UNSENT) return CKR_DEVICE_ERROR;
  bool is_own =
      !request->is_sent && rv != CKR_NO_DAEMON && rv != CKR_DEVICE_ERROR && rv != CKR_DEVICE_MEMORY;
  return is_own ? report_refusal(request, rv) : rv;
}

CK_RV call_open(CK_SESSION_HANDLE session) {
  CK_RV rv = CKR_UNSENT;
  for (int i = 0; i < ATTEMPTS && rv == CKR_UNSENT; i++) {
    struct connection *connection = is_ready() ? connection_take() : NULL;
    if (connection == NULL) return peer_refusal(CKR_DEVICE_ERROR);
    CK_ULONG remote;
    rv = enter(connection, session, &remote);
    connection_release(connection);
  }
  return rv == CKR_UNSENT ? CKR_DEVICE_ERROR : rv;
}

bool call_has_login(CK_SESSION_HANDLE handle) {
  struct session found;
  if (!look_up(handle, &found)) return false;
  pthread_mutex_lock(&module_lock);
  unsigned long doubts = session_login_doubts();
  pthread_mutex_unlock(&module_lock);
  if (found.confirmed_doubts == doubts && now_ms() < found.confirmed_until) return true;

  struct connection *connection = connection_take();
  if (connection == NULL) return false;
  CK_ULONG remote, has_login = 1;
  CK_RV rv = enter(connection, handle, &remote);
  if (rv == CKR_OK) rv = request_own(connection, CALL_C_HasLogin, remote, 0, &has_login);
  connection_release(connection);
  /* any other error says nothing about the login */
  if (!has_login || rv == CKR_SESSION_HANDLE_INVALID) return false;
  pthread_mutex_lock(&module_lock);
  struct session *session = session_find(handle);
  if (session != NULL) {
    session->confirmed_doubts = doubts;
    session->confirmed_until = now_ms() + LOGIN_TRUSTED_MS;
  }
  bool is_connected = connection_current() == found.user_connection;
  pthread_mutex_unlock(&module_lock);
  return is_connected;
}

static CK_RV make_call(struct request *request) {
  if (request->id != CALL_C_DirectUse) faults_note_route(false);
  CK_RV rv = has_bad_pointer(request) ? bad_arguments(request->id) : perform(request);
  return rv == CKR_NO_DAEMON && request->id != CALL_C_GetSlotList ? CKR_DEVICE_ERROR : rv;
}

CK_RV call(enum call_id id, ...) {
  struct request request = {.id = id, .operation = NO_OPERATION};
  va_list list;
  va_start(list, id);
  take_values(&request.values, id, list);
  va_end(list);
  return make_call(&request);
}

/* Asks the daemon whether calls after this Init may go directly to an HSM, and connects if so. */
static bool request_direct(const struct request *init) {
  CK_SESSION_HANDLE handle = init->values.arguments[0].number;
  const CK_MECHANISM *mechanism = init->values.arguments[1].data;
  char path[DIRECT_PATH_BYTES + 1], ticket[TICKET_CHARS];
  path[DIRECT_PATH_BYTES] = '\0';
  CK_SLOT_ID slot;
  if (!direct_is_available(handle, &slot)) return false;
  CK_RV rv = call(CALL_C_DirectUse, handle, (CK_ULONG)init->id, mechanism->mechanism,
                  init->values.arguments[2].number, path, ticket);
  return rv == CKR_OK && direct_open(slot, path, ticket);
}

static CK_RV make_part(struct request *request) {
  if (has_bad_pointer(request)) return bad_arguments(request->id);
  CK_RV rv;
  bool is_frequent = false;
  if (request->part == INIT && !faults_are_armed() && answer_init(request, &rv, &is_frequent)) {
    if (is_frequent) set_init_route(request, request_direct(request));
    return rv == CKR_OK ? rv : report_refusal(request, rv);
  }
  bool is_done = request->part == LAST && direct_call(request);
  faults_note_route(is_done);
  if (is_done) return CKR_OK;
  rv = perform(request);
  return rv == CKR_NO_DAEMON ? CKR_DEVICE_ERROR : rv;
}

CK_RV call_part(enum operation operation, enum part part, enum call_id id, ...) {
  struct request request = {.id = id, .operation = operation, .part = part};
  va_list list;
  va_start(list, id);
  take_values(&request.values, id, list);
  va_end(list);
  return make_part(&request);
}

CK_RV call_returning_iv(const void *caller, enum call_id id, ...) {
  bool is_init = id == CALL_C_EncryptInit;
  struct request request = {.id = id, .operation = is_init ? ENCRYPT : NO_OPERATION, .part = INIT};
  va_list list;
  va_start(list, id);
  take_values(&request.values, id, list);
  va_end(list);
  const CK_MECHANISM *mechanism = request.values.arguments[1].data;
  bool is_gcm = mechanism != NULL && mechanism->mechanism == CKM_AES_GCM;
  if (is_gcm && is_chosen_by_hsm(mechanism) && is_called_by_sunpkcs11(caller)) {
    request.notes = NOTE_FROM_SUNPKCS11;
  }
  return is_init ? make_part(&request) : make_call(&request);
}
