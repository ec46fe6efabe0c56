#define _GNU_SOURCE
#include "cluster.h"
#include <dlfcn.h>
#include <libgen.h>
#include <limits.h>
#include <openssl/crypto.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include "errors.h"

#define ATTEMPTS 3
#define IDLE_SESSIONS_MAX 64
#define CRYPTO_USER 1

CK_FUNCTION_LIST *p11;

/* Guards the variables below. It is held during a login, so that only one thread tries. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static CK_SLOT_ID slot;
static CK_SESSION_HANDLE idle[IDLE_SESSIONS_MAX];
static int idle_count;
static bool is_logged_in;
/* Repeating a wrong PIN for every handshake would lock the user out. */
static char *rejected_pin;

static atomic_bool has_run_a_task;

/* The engine and the provider are in PREFIX/lib, and their libraries in PREFIX/libexec. */
static bool load_library(const char *component) {
  Dl_info self;
  char own_path[PATH_MAX], path[PATH_MAX];
  if (dladdr(&p11, &self) == 0 || realpath(self.dli_fname, own_path) == NULL) {
    return FAIL(CANNOT_CONNECT, "cannot find the client's folder");
  }
  snprintf(path, sizeof path, "%s/../libexec/libkeyspan_%s.so", dirname(own_path), component);
  void *library = dlopen(path, RTLD_NOW | RTLD_LOCAL);
  CK_RV (*get_list)(CK_FUNCTION_LIST **) = library ? dlsym(library, "C_GetFunctionList") : NULL;
  if (get_list != NULL) return get_list(&p11) == CKR_OK;
  return FAIL(CANNOT_CONNECT, "%s; run keyspan cloudhsm-client install again", dlerror());
}

static void before_fork(void) { pthread_mutex_lock(&lock); }

static void in_parent(void) { pthread_mutex_unlock(&lock); }

/*
 * A process that forks before its first signature is a server that starts its workers. They
 * connect at once, because after chroot, setuid or setrlimit they may be unable to start a bridge.
 */
static void in_child(void) {
  is_logged_in = false;
  if (!has_run_a_task) p11->C_Initialize(NULL);
  pthread_mutex_unlock(&lock);
}

static bool initialize(const char *component) {
  if (slot != 0) return true;
  if (p11 == NULL && !load_library(component)) return false;
  CK_ULONG count = 1;
  if (p11->C_Initialize(NULL) != CKR_OK || p11->C_GetSlotList(CK_TRUE, &slot, &count) != CKR_OK ||
      slot == 0) {
    p11->C_Finalize(NULL);
    return FAIL(CANNOT_CONNECT, "run configure-%s; the component's log has the cause", component);
  }
  /* after the library's own handlers, which a child must run first */
  pthread_atfork(before_fork, in_parent, in_child);
  return true;
}

static const char *find_pin(void) {
  const char *pin = getenv("CLOUDHSM_PIN");
  if (pin == NULL || *pin == '\0') pin = getenv("n3fips_password");
  return pin == NULL || *pin == '\0' ? NULL : pin;
}

static CK_RV refuse_login(enum reason reason, const char *advice) {
  (void)FAIL(reason, "%s", advice);
  return REPORTED;
}

static CK_RV log_in(CK_SESSION_HANDLE session) {
  const char *pin = find_pin();
  if (pin == NULL) {
    return refuse_login(PIN_MISSING, "set it to USER:PASSWORD; nginx also needs env CLOUDHSM_PIN;");
  }
  if (strchr(pin, ':') == NULL) {
    return refuse_login(LOGIN_FAILED, "CLOUDHSM_PIN must have the form USER:PASSWORD");
  }
  CK_RV rv = CKR_PIN_INCORRECT;
  if (rejected_pin == NULL || strcmp(pin, rejected_pin) != 0) {
    rv = p11->C_Login(session, CRYPTO_USER, (CK_UTF8CHAR *)pin, strlen(pin));
  }
  is_logged_in = rv == CKR_OK || rv == CKR_USER_ALREADY_LOGGED_IN;
  if (rv == CKR_PIN_LOCKED) return refuse_login(LOGIN_FAILED, "the user of CLOUDHSM_PIN is locked");
  if (rv == CKR_FUNCTION_REJECTED) {
    return refuse_login(LOGIN_FAILED, "the user of CLOUDHSM_PIN needs a second factor");
  }
  if (rv == CKR_PIN_INCORRECT || rv == CKR_PIN_LEN_RANGE) {
    if (rejected_pin != NULL) OPENSSL_clear_free(rejected_pin, strlen(rejected_pin));
    rejected_pin = OPENSSL_strdup(pin);
    return refuse_login(LOGIN_FAILED, "incorrect user name or password in CLOUDHSM_PIN");
  }
  return is_logged_in ? CKR_OK : rv;
}

/* Sets `session` even if the login fails. */
static CK_RV take_session(CK_SESSION_HANDLE *session, bool is_retry) {
  CK_RV rv = CKR_OK;
  pthread_mutex_lock(&lock);
  /* whatever ended one session has probably ended the others */
  if (idle_count > 0 && !is_retry) *session = idle[--idle_count];
  else rv = p11->C_OpenSession(slot, CKF_SERIAL_SESSION | CKF_RW_SESSION, NULL, NULL, session);
  if (rv == CKR_OK && (!is_logged_in || is_retry)) rv = log_in(*session);
  pthread_mutex_unlock(&lock);
  return rv;
}

static void return_session(CK_SESSION_HANDLE session, bool is_usable) {
  pthread_mutex_lock(&lock);
  bool is_kept = is_usable && idle_count < IDLE_SESSIONS_MAX;
  if (is_kept) idle[idle_count++] = session;
  pthread_mutex_unlock(&lock);
  if (!is_kept && session != 0) p11->C_CloseSession(session);
}

static bool is_worth_retrying(CK_RV rv) {
  switch (rv) {
    case CKR_SESSION_HANDLE_INVALID:
    case CKR_SESSION_CLOSED:
    case CKR_USER_NOT_LOGGED_IN:
    case CKR_KEY_HANDLE_INVALID:
    case CKR_OBJECT_HANDLE_INVALID:
    case CKR_DEVICE_ERROR:
    case CKR_DEVICE_REMOVED:
      return true;
    default:
      return false;
  }
}

static CK_RV run(cluster_task *task, void *argument) {
  for (int attempt = 1;; attempt++) {
    CK_SESSION_HANDLE session = 0;
    CK_RV rv = take_session(&session, attempt > 1);
    if (rv == CKR_OK && task != NULL) rv = task(session, attempt > 1, argument);
    return_session(session, rv == CKR_OK);
    if (!is_worth_retrying(rv) || attempt == ATTEMPTS) return rv;
  }
}

CK_RV cluster_run(cluster_task *task, void *argument) {
  has_run_a_task = true;
  return run(task, argument);
}

bool cluster_connect(const char *component) {
  pthread_mutex_lock(&lock);
  bool is_connected = initialize(component);
  pthread_mutex_unlock(&lock);
  if (!is_connected || find_pin() == NULL) return is_connected;
  CK_RV rv = run(NULL, NULL);
  if (rv == CKR_OK || rv == REPORTED) return rv == CKR_OK;
  return FAIL(LOGIN_FAILED, "PKCS #11 error 0x%lx", rv);
}
