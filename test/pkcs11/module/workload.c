/*
 * A long run of calls that repeats those that fail. It prints its time and its number of errors:
 * workload cheap|mixed CALLS THREADS PROCESSES LIBRARY
 */
#define _GNU_SOURCE
#include <pthread.h>
#include <stdatomic.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>
#include "driver.h"

static CK_FUNCTION_LIST *p11;
static CK_ULONG slot, key;
static bool is_mixed;
static long calls_per_thread;
static atomic_int errors;

/* Makes two calls, or eight if they are mixed. */
static bool fails(CK_SESSION_HANDLE session) {
  CK_BYTE data[64] = {0};
  CK_SESSION_INFO info;
  if (p11->C_DigestInit(session, &(CK_MECHANISM){CKM_SHA256, NULL, 0})) return true;
  if (p11->C_Digest(session, data, 64, data, &(CK_ULONG){64})) return true;
  return is_mixed &&
         (p11->C_EncryptInit(session, &(CK_MECHANISM){CKM_AES_ECB, NULL, 0}, key) ||
          p11->C_Encrypt(session, data, 64, NULL, &(CK_ULONG){0}) ||
          p11->C_Encrypt(session, data, 64, data, &(CK_ULONG){64}) ||
          p11->C_GetAttributeValue(session, key, &(CK_ATTRIBUTE){CKA_CLASS, data, 8}, 1) ||
          p11->C_GenerateRandom(session, data, 16) || p11->C_GetSessionInfo(session, &info));
}

static void *run_thread(void *session) {
  for (long made = 0; made < calls_per_thread; made += is_mixed ? 8 : 2) {
    while (fails((CK_SESSION_HANDLE)session)) CHECK(1, ++errors < 100);
  }
  return NULL;
}

static int run_process(int count) {
  CHECK(CKR_OK, p11->C_Initialize(&(CK_C_INITIALIZE_ARGS){.flags = 2}));
  CK_SESSION_HANDLE first = open_session(p11, slot = first_slot(p11));
  CK_ATTRIBUTE aes[] = {{CKA_VALUE_LEN, &(CK_ULONG){16}, sizeof(CK_ULONG)}, {CKA_PRIVATE, "\0", 1}};
  CK_MECHANISM generation = {CKM_AES_KEY_GEN, NULL, 0};
  if (is_mixed) CHECK(CKR_OK, p11->C_GenerateKey(first, &generation, aes, 2, &key));
  pthread_t threads[count];
  for (int i = 0; i < count; i++) {
    pthread_create(threads + i, NULL, run_thread, (void *)open_session(p11, slot));
  }
  for (int i = 0; i < count; i++) pthread_join(threads[i], NULL);
  return errors;
}

static double now_ms(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return now.tv_sec * 1e3 + now.tv_nsec / 1e6;
}

int main(int count, char **arguments) {
  double begin = now_ms();
  int threads = atoi(arguments[3]), processes = atoi(arguments[4]), status, all_errors = 0;
  is_mixed = strcmp(arguments[1], "mixed") == 0;
  calls_per_thread = atol(arguments[2]) / threads / processes;
  p11 = load(arguments[count - 1], 0);
  /* no process calls C_Finalize, so its last calls must count without it */
  for (int i = 0; i < processes; i++) {
    if (fork() == 0) _exit(run_process(threads));
  }
  while (wait(&status) > 0) {
    CHECK(1, WIFEXITED(status));
    all_errors += WEXITSTATUS(status);
  }
  printf("%.1f ms, %d errors\n", now_ms() - begin, all_errors);
}
