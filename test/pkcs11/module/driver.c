/*
 * Test applications for the module. Each exits with 0 if all checks pass.
 * Usage: driver MODULE SCENARIO PIN MORE
 */
#define _GNU_SOURCE
#include "driver.h"
#include <pthread.h>
#include <signal.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#ifndef RTLD_DEEPBIND
/* only glibc has this flag */
#define RTLD_DEEPBIND 0
#endif

static CK_FUNCTION_LIST *p11;
static char *pin;
static CK_SLOT_ID slot;
static CK_OBJECT_HANDLE open_key, secret_key;

static CK_SESSION_HANDLE start(CK_BBOOL on_token) {
  CHECK(CKR_OK, p11->C_Initialize(NULL));
  slot = first_slot(p11);
  CK_SESSION_HANDLE session = open_session(p11, slot);
  CHECK(CKR_OK, login(p11, session, pin));
  make_pair(p11, session, on_token, &open_key, &secret_key);
  return session;
}

static long now_ms(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

/* Signs and verifies in a separate session for the given number of milliseconds. */
static void *work(void *duration) {
  CK_SESSION_HANDLE session = open_session(p11, slot);
  CK_BYTE digest[32], signature[64];
  long end = now_ms() + (long)duration;
  for (int i = 0; i < 3 || now_ms() < end; i++) {
    memset(digest, i, sizeof digest);
    CHECK(CKR_OK, sign(p11, session, secret_key, digest, signature));
    CHECK(CKR_OK, verify(p11, session, open_key, digest, signature));
    digest[i % 32] ^= 1;
    CHECK(CKR_SIGNATURE_INVALID, verify(p11, session, open_key, digest, signature));
  }
  CHECK(CKR_OK, p11->C_CloseSession(session));
  return NULL;
}

#define THREADS 8

static void begin_threads(pthread_t threads[THREADS], long duration) {
  for (int i = 0; i < THREADS; i++) pthread_create(threads + i, NULL, work, (void *)duration);
}

static void end_threads(pthread_t threads[THREADS]) {
  for (int i = 0; i < THREADS; i++) pthread_join(threads[i], NULL);
}

static void tell(const char *word) {
  puts(word);
  fflush(stdout);
}

static void run_threads(long duration) {
  pthread_t threads[THREADS];
  start(1);
  begin_threads(threads, duration);
  tell("signing");
  end_threads(threads);
  CHECK(CKR_OK, p11->C_Finalize(NULL));
}

static volatile sig_atomic_t is_told;

static void be_told(int signal) {
  (void)signal;
  is_told = 1;
}

#define PAIRS 16

/* Signs with several keys in turn until SIGTERM arrives, and prints a line for every hundred. */
static void run_counting(void) {
  CK_BYTE digest[32] = {1}, signature[64];
  CK_SESSION_HANDLE session = start(1);
  CK_OBJECT_HANDLE open_keys[PAIRS], secret_keys[PAIRS];
  for (int i = 0; i < PAIRS; i++) make_pair(p11, session, 1, open_keys + i, secret_keys + i);
  signal(SIGTERM, be_told);
  for (int i = 0; !is_told; i++) {
    digest[1] = (CK_BYTE)i;
    CHECK(CKR_OK, sign(p11, session, secret_keys[i % PAIRS], digest, signature));
    CHECK(CKR_OK, verify(p11, session, open_keys[i % PAIRS], digest, signature));
    if (i % 100 == 0) tell("a hundred");
  }
  CHECK(CKR_OK, p11->C_Finalize(NULL));
}

/* Signs until the connection to the daemon is lost, and again once a new daemon is running. */
static void run_loss(void) {
  CK_BYTE digest[32] = {1}, signature[64];
  CK_SESSION_HANDLE session = start(1);
  CK_RV rv;
  tell("signing");
  do {
    rv = sign(p11, session, secret_key, digest, signature);
  } while (rv == CKR_OK);
  if (rv != CKR_USER_NOT_LOGGED_IN) CHECK(CKR_DEVICE_ERROR, rv);
  tell("lost");
  for (int i = 0; i < 2000 && rv != CKR_OK; i++) {
    usleep(20000);
    rv = login(p11, session, pin);
  }
  CHECK(CKR_OK, rv);
  /* a search finds the user's keys again */
  CK_ATTRIBUTE private_keys = {0, &(CK_ULONG){3}, sizeof(CK_ULONG)};
  CK_ULONG count = 0;
  CK_OBJECT_HANDLE found;
  CHECK(CKR_OK, p11->C_FindObjectsInit(session, &private_keys, 1));
  CHECK(CKR_OK, p11->C_FindObjects(session, &found, 1, &count));
  CHECK(1, count);
  CHECK(CKR_OK, sign(p11, session, secret_key, digest, signature));
  CHECK(CKR_OK, verify(p11, session, open_key, digest, signature));
}

/* Is idle until SIGTERM arrives. The daemon restarts meanwhile, and no call may fail for that. */
static void run_pause(void) {
  CK_BYTE digest[32] = {1}, signature[64];
  CK_SESSION_HANDLE session = start(1);
  signal(SIGTERM, be_told);
  tell("idle");
  while (!is_told) usleep(10000);
  CHECK(CKR_OK, login(p11, session, pin));
  CHECK(CKR_OK, sign(p11, session, secret_key, digest, signature));
}

/* Checks the function list of each version. */
static void run_interfaces(const char *path) {
  void *module = dlopen(path, RTLD_NOW);
  CK_RV (*list)(CK_INTERFACE *, CK_ULONG_PTR);
  CK_RV (*get)(CK_UTF8CHAR *, CK_VERSION *, CK_INTERFACE **, CK_FLAGS);
  *(void **)&list = dlsym(module, "C_GetInterfaceList");
  *(void **)&get = dlsym(module, "C_GetInterface");
  CK_INTERFACE all[4], *found = NULL;
  CK_ULONG count = 0;
  CHECK(CKR_OK, list(NULL, &count));
  CHECK(3, count);
  count = 1;
  CHECK(CKR_BUFFER_TOO_SMALL, list(all, &count));
  CHECK(CKR_OK, list(all, &count));
  CHECK(0, (CK_ULONG)strcmp((char *)all[0].pInterfaceName, "PKCS 11"));
  CHECK(CKR_OK, get(NULL, NULL, &found, 0));
  CK_FUNCTION_LIST_3_2 *latest = found->pFunctionList;
  CK_INFO info;
  CHECK(3, latest->version.major);
  CHECK(2, latest->version.minor);
  CHECK(CKR_OK, latest->C_Initialize(NULL));
  CHECK(CKR_OK, latest->C_GetInfo(&info));
  CHECK(3, info.cryptokiVersion.major);
  CHECK(2, info.cryptokiVersion.minor);
  CHECK(CKR_OK, get(NULL, &(CK_VERSION){3, 0}, &found, 0));
  CHECK(CKR_OK, ((CK_FUNCTION_LIST_3_0 *)found->pFunctionList)->C_GetInfo(&info));
  CHECK(3, info.cryptokiVersion.major);
  CHECK(0, info.cryptokiVersion.minor);
  CHECK(CKR_OK, p11->C_GetInfo(&info));
  CHECK(2, info.cryptokiVersion.major);
  for (int i = 0; i < CK_MESSAGE_FUNCTIONS; i++) {
    CHECK(CKR_FUNCTION_NOT_SUPPORTED, latest->messages[i]());
  }
  CHECK(CKR_OK, get((CK_UTF8CHAR *)"PKCS 11", &(CK_VERSION){2, 40}, &found, 0));
  CHECK(1, found->pFunctionList == p11);
  CHECK(CKR_ARGUMENTS_BAD, get(NULL, &(CK_VERSION){3, 1}, &found, 0));
  CHECK(CKR_ARGUMENTS_BAD, get((CK_UTF8CHAR *)"Vendor", NULL, &found, 0));
  CHECK(CKR_ARGUMENTS_BAD, get(NULL, NULL, &found, 1));
}

/* Checks the states of operations: active, cancelled, and waiting for a larger buffer. */
static void run_operations(void) {
  CK_SESSION_HANDLE session = start(0);
  CK_MECHANISM mechanism = {CKM_ECDSA, NULL, 0}, digest = {0x250, NULL, 0};
  CK_BYTE data[32] = {1}, signature[64];
  CK_ULONG length;
  /*
   * at first the daemon answers C_SignInit, later the module does; eventually an HSM signs directly
   */
  for (int i = 0; i < 12; i++) {
    CHECK(CKR_OK, p11->C_SignInit(session, &mechanism, secret_key));
    CHECK(CKR_OPERATION_ACTIVE, p11->C_SignInit(session, &mechanism, secret_key));
    CHECK(CKR_OK, p11->C_Sign(session, data, 32, NULL, &length));
    CHECK(64, length);
    length = 63;
    CHECK(CKR_BUFFER_TOO_SMALL, p11->C_Sign(session, data, 32, signature, &length));
    CHECK(64, length);
    CHECK(CKR_OPERATION_ACTIVE, p11->C_SignInit(session, &mechanism, secret_key));
    CHECK(CKR_OK, p11->C_Sign(session, data, 32, signature, &length));
    CHECK(CKR_OPERATION_NOT_INITIALIZED, p11->C_Sign(session, data, 32, signature, &length));
    CHECK(CKR_OK, verify(p11, session, open_key, data, signature));
    /* NULL cancels */
    CHECK(CKR_OK, p11->C_SignInit(session, &mechanism, secret_key));
    CHECK(CKR_OK, p11->C_SignInit(session, NULL, 0));
    CHECK(CKR_OPERATION_NOT_INITIALIZED, p11->C_Sign(session, data, 32, signature, &length));
    CHECK(CKR_OK, sign(p11, session, secret_key, data, signature));
    /* a multi-part digest while a signature is in progress */
    CHECK(CKR_OK, p11->C_SignInit(session, &mechanism, secret_key));
    CHECK(CKR_OK, p11->C_DigestInit(session, &digest));
    CHECK(CKR_OK, p11->C_DigestUpdate(session, data, 16));
    CHECK(CKR_OK, p11->C_DigestUpdate(session, data + 16, 16));
    length = 64;
    CHECK(CKR_OK, p11->C_DigestFinal(session, data, &length));
    CHECK(32, length);
    length = 64;
    CHECK(CKR_OK, p11->C_Sign(session, data, 32, signature, &length));
    CHECK(CKR_OK, verify(p11, session, open_key, data, signature));
  }
  /*
   * with a frequently used key, the HSM refuses a small buffer and the daemon reports the required
   * size
   */
  for (int i = 0; i < 100; i++) CHECK(CKR_OK, sign(p11, session, secret_key, data, signature));
  CK_BYTE *small = malloc(14);
  length = 14;
  CHECK(CKR_OK, p11->C_SignInit(session, &mechanism, secret_key));
  CHECK(CKR_BUFFER_TOO_SMALL, p11->C_Sign(session, data, 32, small, &length));
  CHECK(64, length);
  free(small);
  CHECK(CKR_OK, p11->C_Sign(session, data, 32, signature, &length));
  CHECK(CKR_OK, verify(p11, session, open_key, data, signature));
  /* logging out cancels active operations */
  CHECK(CKR_OK, p11->C_SignInit(session, &mechanism, secret_key));
  CHECK(CKR_OK, p11->C_Logout(session));
  CHECK(CKR_OPERATION_NOT_INITIALIZED, p11->C_Sign(session, data, 32, signature, &length));
}

/* Reads a number from /proc/self/status. */
static CK_ULONG read_status(const char *name) {
  char line[256];
  unsigned long found = 0;
  FILE *file = fopen("/proc/self/status", "r");
  while (file != NULL && fgets(line, sizeof line, file) != NULL) {
    if (strncmp(line, name, strlen(name)) == 0) found = strtoul(line + strlen(name), NULL, 10);
  }
  if (file != NULL) fclose(file);
  return found;
}

/* Checks that the module adds less than 1 MB and no thread to a process. */
static void run_size(const char *path) {
  CK_ULONG before = read_status("VmRSS:");
  CHECK(1, before > 0);
  p11 = load(path, 0);
  CK_SESSION_HANDLE session = start(0);
  CK_BYTE digest[32] = {1}, signature[64];
  for (int i = 0; i < 100; i++) CHECK(CKR_OK, sign(p11, session, secret_key, digest, signature));
  CHECK(1, read_status("Threads:"));
  CHECK(1, read_status("VmRSS:") - before < 1024);
}

/* Prints how many slots there are. */
static void run_slots(void) {
  CK_ULONG count = 9;
  CHECK(CKR_OK, p11->C_Initialize(NULL));
  CHECK(CKR_OK, p11->C_GetSlotList(1, NULL, &count));
  printf("%lu\n", count);
}

/* Prints the return values of two calls. */
static void run_calls(void) {
  CK_SLOT_INFO info;
  CHECK(CKR_OK, p11->C_Initialize(NULL));
  CK_RV first = p11->C_GetSlotInfo(1, &info);
  printf("%lx %lx\n", first, p11->C_GetSlotInfo(1, &info));
}

static void await_child(pid_t child) {
  int status;
  waitpid(child, &status, 0);
  CHECK(0, (CK_ULONG)status);
}

/* Forks one child that continues without C_Initialize, and one that calls it. */
static void run_fork(void) {
  CK_BYTE digest[32] = {1}, signature[64];
  CK_SESSION_HANDLE session = start(1);
  CK_SESSION_INFO info;
  CHECK(CKR_OK, sign(p11, session, secret_key, digest, signature));
  for (int calls = 0; calls < 2; calls++) {
    pid_t child = fork();
    if (child != 0) {
      CHECK(CKR_OK, sign(p11, session, secret_key, digest, signature));
      await_child(child);
      CHECK(CKR_OK, sign(p11, session, secret_key, digest, signature));
      continue;
    }
    /* as nginx does for its workers */
    clearenv();
    if (calls == 1) {
      CHECK(CKR_OK, p11->C_Initialize(NULL));
      CHECK(CKR_CRYPTOKI_ALREADY_INITIALIZED, p11->C_Initialize(NULL));
    }
    CHECK(CKR_OK, p11->C_GetSessionInfo(session, &info));
    CHECK(2, info.state);
    CHECK(CKR_USER_NOT_LOGGED_IN, sign(p11, session, secret_key, digest, signature));
    CHECK(CKR_OK, login(p11, session, pin));
    CHECK(CKR_OK, p11->C_GetSessionInfo(session, &info));
    CHECK(3, info.state);
    CHECK(CKR_OK, sign(p11, session, secret_key, digest, signature));
    CHECK(CKR_OK, verify(p11, session, open_key, digest, signature));
    if (calls == 1) CHECK(CKR_OK, p11->C_Finalize(NULL));
    _exit(0);
  }
}

/* Forks while other threads are in the middle of calls. */
static void run_busy_fork(void) {
  pthread_t threads[THREADS];
  start(0);
  begin_threads(threads, 300);
  for (int i = 0; i < 10; i++) {
    pid_t child = fork();
    if (child == 0) {
      alarm(20);
      CK_SESSION_HANDLE session = open_session(p11, first_slot(p11));
      CK_BYTE noise[16];
      CHECK(CKR_OK, p11->C_GenerateRandom(session, noise, sizeof noise));
      _exit(0);
    }
    await_child(child);
  }
  end_threads(threads);
}

/* Loads a second copy of the module, which must share no state with the first. */
static void run_copies(const char *other) {
  CK_FUNCTION_LIST *second = load(other, RTLD_DEEPBIND);
  CK_SESSION_HANDLE session = start(0);
  CHECK(1, second != p11);
  CHECK(CKR_CRYPTOKI_NOT_INITIALIZED, second->C_GetSlotInfo(slot, &(CK_SLOT_INFO){0}));
  CHECK(CKR_OK, second->C_Initialize(NULL));
  CK_SESSION_HANDLE own = open_session(second, slot);
  CHECK(CKR_OK, login(second, own, pin));
  CHECK(CKR_OK, p11->C_Finalize(NULL));
  CHECK(CKR_CRYPTOKI_NOT_INITIALIZED, p11->C_CloseSession(session));
  CK_BYTE noise[16];
  CHECK(CKR_OK, second->C_GenerateRandom(own, noise, sizeof noise));
}

static CK_RV create_mutex(CK_VOID_PTR *mutex) {
  *mutex = NULL;
  return CKR_OK;
}

static CK_RV mutex(CK_VOID_PTR given) {
  (void)given;
  return CKR_OK;
}

static void *wait_for_event(void *unused) {
  (void)unused;
  CHECK(CKR_CRYPTOKI_NOT_INITIALIZED, p11->C_WaitForSlotEvent(0, &(CK_SLOT_ID){0}, NULL));
  return NULL;
}

/* Checks every locking option of C_Initialize, and the behaviour after C_Finalize. */
static void run_initialize(void) {
  CK_C_INITIALIZE_ARGS all[] = {{0},
                                {.flags = CKF_OS_LOCKING_OK},
                                {.flags = 1},
                                {create_mutex, mutex, mutex, mutex, 0, NULL}};
  for (int i = 0; i < 4; i++) {
    CHECK(CKR_OK, p11->C_Initialize(all + i));
    CHECK(CKR_CRYPTOKI_ALREADY_INITIALIZED, p11->C_Initialize(NULL));
    CHECK(CKR_NO_EVENT, p11->C_WaitForSlotEvent(1, &(CK_SLOT_ID){0}, NULL));
    pthread_t waiting;
    pthread_create(&waiting, NULL, wait_for_event, NULL);
    first_slot(p11);
    CHECK(CKR_OK, p11->C_Finalize(NULL));
    pthread_join(waiting, NULL);
    CHECK(CKR_CRYPTOKI_NOT_INITIALIZED, p11->C_Finalize(NULL));
  }
  CK_C_INITIALIZE_ARGS half = {.LockMutex = mutex};
  CHECK(CKR_ARGUMENTS_BAD, p11->C_Initialize(&half));
}

int main(int count, char **words) {
  if (count < 5) return 2;
  const char *scenario = words[2], *more = words[4];
  pin = words[3];
  if (strcmp(scenario, "size") == 0) {
    run_size(words[1]);
    return 0;
  }
  p11 = load(words[1], 0);
  if (strcmp(scenario, "threads") == 0) run_threads(atol(more));
  else if (strcmp(scenario, "fork") == 0) run_fork();
  else if (strcmp(scenario, "busy-fork") == 0) run_busy_fork();
  else if (strcmp(scenario, "initialize") == 0) run_initialize();
  else if (strcmp(scenario, "copies") == 0) run_copies(more);
  else if (strcmp(scenario, "interfaces") == 0) run_interfaces(words[1]);
  else if (strcmp(scenario, "operations") == 0) run_operations();
  else if (strcmp(scenario, "counting") == 0) run_counting();
  else if (strcmp(scenario, "loss") == 0) run_loss();
  else if (strcmp(scenario, "pause") == 0) run_pause();
  else if (strcmp(scenario, "slots") == 0) run_slots();
  else if (strcmp(scenario, "calls") == 0) run_calls();
  else return 2;
  return 0;
}
