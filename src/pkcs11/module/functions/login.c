/* Sessions and logins. */
#include "bridge.h"
#include "call.h"
#include "direct.h"
#include "faults.h"
#include "inits.h"
#include "connection.h"
#include "report.h"

/* CK_SESSION_INFO.state */
enum { RO_PUBLIC, RO_USER, RW_PUBLIC, RW_USER, RW_SO };
#define SECURITY_OFFICER 0
/* this login confirms one operation, and leaves the user as it is */
#define CONTEXT_SPECIFIC 2

CK_RV C_OpenSession(CK_SLOT_ID slot, CK_FLAGS flags, CK_VOID_PTR application, CK_NOTIFY notify,
                    CK_SESSION_HANDLE *handle) {
  if (handle == NULL) return bad_arguments(CALL_C_OpenSession);
  pthread_mutex_lock(&module_lock);
  struct session *session = is_initialized ? session_add(CONVERT_SLOT(slot), flags) : NULL;
  /* the callback is never called */
  if (session != NULL && (application != NULL || notify != NULL)) session->notes = NOTE_CALLBACK;
  CK_RV rv = is_initialized ? CKR_HOST_MEMORY : CKR_CRYPTOKI_NOT_INITIALIZED;
  CK_SESSION_HANDLE made = session == NULL ? 0 : session->handle;
  pthread_mutex_unlock(&module_lock);
  if (made == 0) return rv;
  rv = call_open(made);
  if (rv == CKR_OK) {
    *handle = made;
    return CKR_OK;
  }
  pthread_mutex_lock(&module_lock);
  session = session_find(made);
  if (session != NULL) session_remove(session);
  pthread_mutex_unlock(&module_lock);
  return rv;
}

/* A session that the daemon no longer knows is only closed locally. */
CK_RV C_CloseSession(CK_SESSION_HANDLE handle) {
  pthread_mutex_lock(&module_lock);
  struct session *session = session_find(handle);
  bool is_known = session != NULL && session->connection == connection_current();
  CK_RV rv = is_initialized ? CKR_SESSION_HANDLE_INVALID : CKR_CRYPTOKI_NOT_INITIALIZED;
  pthread_mutex_unlock(&module_lock);
  if (session == NULL) return report_answer(CALL_C_CloseSession, rv);
  bool has_faults = is_known && faults_are_armed();
  rv = is_known ? call(CALL_C_CloseSession, handle) : CKR_OK;
  if (!has_faults) rv = CKR_OK;
  if (rv != CKR_OK && rv != CKR_SESSION_HANDLE_INVALID) return rv;
  pthread_mutex_lock(&module_lock);
  session = session_find(handle);
  if (session != NULL) session_remove(session);
  pthread_mutex_unlock(&module_lock);
  return rv;
}

CK_RV C_CloseAllSessions(CK_SLOT_ID slot) {
  CK_RV rv = call(CALL_C_CloseAllSessions, CONVERT_SLOT(slot));
  if (rv == CKR_CRYPTOKI_NOT_INITIALIZED || (rv != CKR_OK && faults_are_armed())) return rv;
  pthread_mutex_lock(&module_lock);
  session_remove_all(CONVERT_SLOT(slot), false);
  pthread_mutex_unlock(&module_lock);
  return rv;
}

static CK_ULONG get_state(const struct session *session, unsigned long connection) {
  bool is_writing = (session->flags & CKF_RW_SESSION) != 0;
  if (session->user == 0 || session->user_connection != connection) {
    return is_writing ? RW_PUBLIC : RO_PUBLIC;
  }
  if (session->user == SECURITY_OFFICER + 1) return RW_SO;
  return is_writing ? RW_USER : RO_USER;
}

static CK_RV fetch_session_info(CK_SESSION_HANDLE handle, CK_SESSION_INFO *info) {
  CK_RV rv = call(CALL_C_GetSessionInfo, handle, &info->slotID, &info->state, &info->flags,
                  &info->ulDeviceError);
  if (rv == CKR_OK) info->slotID = CONVERT_SLOT(info->slotID);
  return rv;
}

/* Answered locally, except that the daemon must confirm a login. */
CK_RV C_GetSessionInfo(CK_SESSION_HANDLE handle, CK_SESSION_INFO *info) {
  if (info != NULL && faults_are_armed()) return fetch_session_info(handle, info);
  pthread_mutex_lock(&module_lock);
  CK_RV rv = is_initialized ? CKR_SESSION_HANDLE_INVALID : CKR_CRYPTOKI_NOT_INITIALIZED;
  const struct session *session = session_find(handle);
  if (session != NULL && info == NULL) {
    rv = CKR_ARGUMENTS_BAD;
  } else if (session != NULL) {
    info->slotID = CONVERT_SLOT(session->slot);
    info->flags = session->flags & (CKF_SERIAL_SESSION | CKF_RW_SESSION);
    info->ulDeviceError = 0;
    info->state = get_state(session, connection_current());
    rv = CKR_OK;
  }
  pthread_mutex_unlock(&module_lock);
  bool has_user = rv == CKR_OK && info->state != RO_PUBLIC && info->state != RW_PUBLIC;
  if (has_user && !call_has_login(handle)) {
    info->state = info->flags & CKF_RW_SESSION ? RW_PUBLIC : RO_PUBLIC;
  }
  return report_answer(CALL_C_GetSessionInfo, rv);
}

/* Records who is logged in; 0 means nobody. */
static void note_login(CK_SESSION_HANDLE handle, CK_ULONG user) {
  forget_inits();
  pthread_mutex_lock(&module_lock);
  direct_end();
  const struct session *session = session_find(handle);
  if (session != NULL) session_set_login(session->slot, user, session->connection);
  pthread_mutex_unlock(&module_lock);
}

CK_RV C_Login(CK_SESSION_HANDLE handle, CK_USER_TYPE user, CK_UTF8CHAR *pin, CK_ULONG length) {
  CK_RV rv = call(CALL_C_Login, handle, user, pin, length);
  if (rv == CKR_OK && user != CONTEXT_SPECIFIC) note_login(handle, user + 1);
  return rv;
}

CK_RV C_LoginUser(CK_SESSION_HANDLE handle, CK_USER_TYPE user, CK_UTF8CHAR *pin, CK_ULONG length,
                  CK_UTF8CHAR *name, CK_ULONG name_length) {
  CK_RV rv = call(CALL_C_LoginUser, handle, user, pin, length, name, name_length);
  if (rv == CKR_OK) note_login(handle, user + 1);
  return rv;
}

CK_RV C_Logout(CK_SESSION_HANDLE handle) {
  CK_RV rv = call(CALL_C_Logout, handle);
  if (rv == CKR_OK || rv == CKR_USER_NOT_LOGGED_IN) note_login(handle, 0);
  return rv;
}

CK_RV C_InitPIN(CK_SESSION_HANDLE handle, CK_UTF8CHAR *pin, CK_ULONG length) {
  return call(CALL_C_InitPIN, handle, pin, length);
}

CK_RV C_SetPIN(CK_SESSION_HANDLE handle, CK_UTF8CHAR *old, CK_ULONG old_length, CK_UTF8CHAR *new,
               CK_ULONG new_length) {
  return call(CALL_C_SetPIN, handle, old, old_length, new, new_length);
}
