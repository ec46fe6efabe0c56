/* The library itself, its slots and tokens. */
#include <string.h>
#include "bridge.h"
#include "call.h"
#include "direct.h"
#include "connection.h"
#include "peer.h"
#include "report.h"

static bool is_inherited;
static bool has_fork_handlers;
static pthread_cond_t finalized = PTHREAD_COND_INITIALIZER;

static void before_fork(void) { pthread_mutex_lock(&module_lock); }

static void after_fork(void) { pthread_mutex_unlock(&module_lock); }

/* The child keeps its sessions, but on its own connection and without their logins. */
static void in_child(void) {
  static const pthread_cond_t UNUSED = PTHREAD_COND_INITIALIZER;
  finalized = UNUSED;
  connection_forked();
  direct_forked();
  session_forked();
  is_inherited = is_initialized;
  pthread_mutex_unlock(&module_lock);
}

/*
 * The module uses its own locks, so it accepts any locking option. NSS, which always passes its
 * mutex functions, puts the parameters from its configuration in the place of pReserved.
 */
static bool are_valid(const CK_C_INITIALIZE_ARGS *args) {
  int mutexes = (args->CreateMutex != NULL) + (args->DestroyMutex != NULL) +
                (args->LockMutex != NULL) + (args->UnlockMutex != NULL);
  return mutexes == 4 || (mutexes == 0 && args->pReserved == NULL);
}

/* AWS's library connects in C_Initialize, and stays uninitialized if it cannot. */
static CK_RV connect_now(void) {
  struct connection *connection = connection_take();
  if (connection != NULL) {
    connection_release(connection);
    return CKR_OK;
  }
  CK_RV rv = peer_refusal(CKR_DEVICE_ERROR);
  C_Finalize(NULL);
  return rv;
}

CK_RV C_Initialize(CK_VOID_PTR args) {
  CK_RV rv = CKR_OK;
  pthread_mutex_lock(&module_lock);
  if ((!is_initialized || is_inherited) && args != NULL && !are_valid(args)) {
    pthread_mutex_unlock(&module_lock);
    return CKR_ARGUMENTS_BAD;
  }
  /* a child process may or may not call C_Initialize again */
  if (is_initialized && !is_inherited) rv = CKR_CRYPTOKI_ALREADY_INITIALIZED;
  if (IS_BRIDGED && !is_initialized) bridge_configure();
  if (is_inherited) session_disown_logins();
  is_initialized = true;
  is_inherited = false;
  bool is_first = !has_fork_handlers;
  has_fork_handlers = true;
  pthread_mutex_unlock(&module_lock);
  if (is_first) pthread_atfork(before_fork, after_fork, in_child);
  if (IS_BRIDGED && rv == CKR_OK) return connect_now();
  /* the daemon sees a successful call when the module connects */
  return rv == CKR_OK ? rv : report_answer(CALL_C_Initialize, rv);
}

CK_RV C_Finalize(CK_VOID_PTR reserved) {
  if (reserved != NULL) return bad_arguments(CALL_C_Finalize);
  pthread_mutex_lock(&module_lock);
  CK_RV rv = is_initialized ? CKR_OK : CKR_CRYPTOKI_NOT_INITIALIZED;
  is_initialized = is_inherited = false;
  session_remove_all(0, true);
  report_finalize();
  connection_end();
  direct_end();
  pthread_cond_broadcast(&finalized);
  pthread_mutex_unlock(&module_lock);
  connection_forget();
  return rv;
}

static void set_text(CK_UTF8CHAR *into, size_t size, const char *text) {
  memset(into, ' ', size);
  memcpy(into, text, strlen(text));
}

CK_RV C_GetInfo(CK_INFO *info) {
  if (info == NULL) return bad_arguments(CALL_C_GetInfo);
  pthread_mutex_lock(&module_lock);
  bool is_ready = is_initialized;
  pthread_mutex_unlock(&module_lock);
  if (!is_ready) return CKR_CRYPTOKI_NOT_INITIALIZED;
  memset(info, 0, sizeof *info);
  /* only the daemon knows SoftHSM2's version */
  bool is_asked = !IS_BRIDGED && call_is_strict();
  CK_RV rv = CKR_DEVICE_ERROR;
  if (is_asked) {
    rv = call(CALL_C_GetInfo, &info->cryptokiVersion, info->manufacturerID, &info->flags,
              info->libraryDescription, &info->libraryVersion);
  }
  info->cryptokiVersion = (CK_VERSION){2, 40};
  if (rv != CKR_OK) info->libraryVersion = (CK_VERSION){VERSION_MAJOR, VERSION_MINOR};
  set_text(info->manufacturerID, sizeof info->manufacturerID, MANUFACTURER);
  set_text(info->libraryDescription, sizeof info->libraryDescription, "Keyspan PKCS #11 module");
  return is_asked ? CKR_OK : report_answer(CALL_C_GetInfo, CKR_OK);
}

/* Without a daemon there are no slots. */
CK_RV C_GetSlotList(CK_BBOOL present, CK_SLOT_ID *slots, CK_ULONG_PTR count) {
  CK_RV rv = call(CALL_C_GetSlotList, (CK_ULONG)present, slots, count);
  if (IS_BRIDGED && rv == CKR_OK && slots != NULL) {
    for (CK_ULONG i = 0; i < *count; i++) slots[i] = CONVERT_SLOT(slots[i]);
  }
  if (rv != CKR_NO_DAEMON) return rv;
  *count = 0;
  return CKR_OK;
}

CK_RV C_GetSlotInfo(CK_SLOT_ID slot, CK_SLOT_INFO *info) {
  if (info == NULL) return bad_arguments(CALL_C_GetSlotInfo);
  return call(CALL_C_GetSlotInfo, CONVERT_SLOT(slot), info->slotDescription, info->manufacturerID,
              &info->flags, &info->hardwareVersion, &info->firmwareVersion);
}

CK_RV C_GetTokenInfo(CK_SLOT_ID slot, CK_TOKEN_INFO *info) {
  if (info == NULL) return bad_arguments(CALL_C_GetTokenInfo);
  return call(CALL_C_GetTokenInfo, CONVERT_SLOT(slot), info->label, info->manufacturerID,
              info->model, info->serialNumber, &info->flags, &info->ulMaxSessionCount,
              &info->ulSessionCount, &info->ulMaxRwSessionCount, &info->ulRwSessionCount,
              &info->ulMaxPinLen, &info->ulMinPinLen, &info->ulTotalPublicMemory,
              &info->ulFreePublicMemory, &info->ulTotalPrivateMemory, &info->ulFreePrivateMemory,
              &info->hardwareVersion, &info->firmwareVersion, info->utcTime);
}

CK_RV C_GetMechanismList(CK_SLOT_ID slot, CK_MECHANISM_TYPE *types, CK_ULONG_PTR count) {
  return call(CALL_C_GetMechanismList, CONVERT_SLOT(slot), types, count);
}

CK_RV C_GetMechanismInfo(CK_SLOT_ID slot, CK_MECHANISM_TYPE type, CK_MECHANISM_INFO *info) {
  if (info == NULL) return bad_arguments(CALL_C_GetMechanismInfo);
  return call(CALL_C_GetMechanismInfo, CONVERT_SLOT(slot), type, &info->ulMinKeySize,
              &info->ulMaxKeySize, &info->flags);
}

CK_RV C_InitToken(CK_SLOT_ID slot, CK_UTF8CHAR *pin, CK_ULONG pin_length, CK_UTF8CHAR *label) {
  static const CK_UTF8CHAR NO_LABEL[32];
  if (label != NULL) return call(CALL_C_InitToken2, slot, pin, pin_length, label);
  if (!call_is_strict()) return bad_arguments(CALL_C_InitToken);
  /* SoftHSM2 checks the slot and the PIN's length first; a missing PIN fails like a missing label
   */
  bool is_too_short_or_long = pin_length < TOKEN_PIN_MIN || pin_length > TOKEN_PIN_MAX;
  if (is_too_short_or_long) return call(CALL_C_InitToken2, slot, pin, pin_length, NO_LABEL);
  return call(CALL_C_InitToken2, slot, NULL, 0UL, NO_LABEL);
}

/*
 * Clusters come and go with the daemon, so there are no slot events. A blocking call waits for
 * C_Finalize, except that SoftHSM2 does not support it.
 */
CK_RV C_WaitForSlotEvent(CK_FLAGS flags, CK_SLOT_ID *slot, CK_VOID_PTR reserved) {
  static const CK_FLAGS DONT_BLOCK = 1;
  if (call_is_strict()) {
    CK_RV rv = flags & DONT_BLOCK ? CKR_NO_EVENT : CKR_FUNCTION_NOT_SUPPORTED;
    return report_answer(CALL_C_WaitForSlotEvent, rv);
  }
  if (slot == NULL || reserved != NULL) return bad_arguments(CALL_C_WaitForSlotEvent);
  pthread_mutex_lock(&module_lock);
  bool is_ready = is_initialized;
  while (is_initialized && (flags & DONT_BLOCK) == 0) pthread_cond_wait(&finalized, &module_lock);
  pthread_mutex_unlock(&module_lock);
  if (!is_ready || (flags & DONT_BLOCK) == 0) return CKR_CRYPTOKI_NOT_INITIALIZED;
  return report_answer(CALL_C_WaitForSlotEvent, CKR_NO_EVENT);
}
