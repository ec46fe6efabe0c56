/*
 * Logs in to the first token, and prints the results of one habit of real programs:
 * habits HABIT LIBRARY
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>
#include "tables.h"

#define SHOW(call) printf("%s %lx\n", #call, p11->call)
#define NOWHERE ((void *)4096)

static CK_FUNCTION_LIST *p11;
static CK_ULONG slot, session, key;
static CK_MECHANISM ecb = {CKM_AES_ECB, NULL, 0};

static CK_RV log_in(void *library) {
  CK_RV (*get_list)(CK_FUNCTION_LIST **);
  *(void **)&get_list = dlsym(library, "C_GetFunctionList");
  CK_C_INITIALIZE_ARGS threaded = {.flags = 2};
  CK_ULONG slots[2], count = 2;
  CK_ATTRIBUTE aes[] = {{CKA_CLASS, &(CK_ULONG){CKO_SECRET_KEY}, sizeof(CK_ULONG)},
                        {CKA_KEY_TYPE, &(CK_ULONG){0x1f}, sizeof(CK_ULONG)},
                        {CKA_VALUE, "a-secret-AES-key", 16},
                        {CKA_SENSITIVE, "\0", 1},
                        {CKA_EXTRACTABLE, "\1", 1},
                        {CKA_DESTROYABLE, "\0", 1}};
  return get_list(&p11) || p11->C_Initialize(&threaded) || p11->C_GetSlotList(1, slots, &count) ||
         p11->C_OpenSession(slot = slots[0], 6, NULL, NULL, &session) ||
         p11->C_Login(session, 1, (CK_UTF8CHAR *)"1234", 4) ||
         p11->C_CreateObject(session, aes, 6, &key);
}

static CK_RV encrypt_in(CK_SESSION_HANDLE own, CK_MECHANISM *mechanism) {
  CK_BYTE block[] = "secret-plaintext";
  CK_ULONG length = 16;
  CK_RV rv = p11->C_EncryptInit(own, mechanism, key);
  return rv != CKR_OK ? rv : p11->C_Encrypt(own, block, 16, block, &length);
}

static void *encrypt_often(void *failures) {
  CK_SESSION_HANDLE own;
  p11->C_OpenSession(slot, 6, NULL, NULL, &own);
  for (int i = 0; i < 100; i++) *(int *)failures += encrypt_in(own, &ecb) != CKR_OK;
  return NULL;
}

static void use_threads(void) {
  pthread_t threads[4];
  int failures[4] = {0};
  for (int i = 0; i < 4; i++) pthread_create(threads + i, NULL, encrypt_often, failures + i);
  for (int i = 0; i < 4; i++) {
    pthread_join(threads[i], NULL);
    printf("%d failures\n", failures[i]);
  }
}

/* SoftHSM2 never follows these pointers. */
static void pass_stray_pointers(void) {
  CK_ULONG out;
  printf("%lx\n", encrypt_in(session, &(CK_MECHANISM){CKM_AES_ECB, NOWHERE, 16}));
  SHOW(C_DigestInit(0, NOWHERE));
  SHOW(C_EncryptInit(0, &(CK_MECHANISM){CKM_AES_GCM, NOWHERE, 48}, key));
  SHOW(C_CreateObject(0, NOWHERE, 3, &out));
  SHOW(C_SetAttributeValue(0, key, &(CK_ATTRIBUTE){CKA_LABEL, NOWHERE, 9}, 1));
  SHOW(C_GetAttributeValue(0, key, NOWHERE, 1));
  SHOW(C_Login(0, 1, NOWHERE, 8));
  SHOW(C_Sign(session, NOWHERE, ~0UL, NULL, &out));
  SHOW(C_Sign(0, NOWHERE, 1, NOWHERE, NOWHERE));
  SHOW(C_GetMechanismList(~0UL, NOWHERE, NOWHERE));
  SHOW(C_GetSlotList(1, NULL, NULL));
  SHOW(C_FindObjects(session, NULL, 1, NULL));
  SHOW(C_GetFunctionStatus(session));
}

/* The number of the module's descriptor then names one of the program's own sockets. */
static void close_descriptors(void) {
  int pair[2];
  char byte;
  for (int file = 3; file < 100; file++) close(file);
  socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, pair);
  printf("%lx\n", encrypt_in(session, &ecb));
  SHOW(C_Logout(session));
  printf("%zd %zd\n", read(pair[0], &byte, 1), read(pair[1], &byte, 1));
}

static void forbid(unsigned system_call, unsigned action) {
  struct sock_filter rules[] = {BPF_STMT(BPF_LD | BPF_W | BPF_ABS, 0),
                                BPF_JUMP(BPF_JMP | BPF_JEQ, system_call, 0, 1),
                                BPF_STMT(BPF_RET, action), BPF_STMT(BPF_RET, SECCOMP_RET_ALLOW)};
  prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0);
  if (prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &(struct sock_fprog){4, rules})) exit(1);
}

static void clean_up(void) {
  SHOW(C_CloseSession(session));
  SHOW(C_Finalize(NULL));
}

static void stop(int number) { exit(number != SIGSYS); }

/* The filter raises the signal at the worst moment: while the module sends a record. */
static void exit_from_signal(void) {
  encrypt_in(session, &ecb);
  atexit(clean_up);
  signal(SIGSYS, stop);
  alarm(30);
  forbid(SYS_sendmsg, SECCOMP_RET_TRAP);
  encrypt_in(session, &ecb);
  exit(0);
}

/* SoftHSM2 reads neither the size of the IV in bits nor the arguments of a call that it refuses. */
static void leave_fields_unset(void) {
  CK_BYTE iv[12] = {1};
  CK_ULONG *unset = malloc(sizeof(CK_MECHANISM));
  CK_ULONG gcm[] = {(CK_ULONG)iv, sizeof iv, 0, 0, 0, 128};
  SHOW(C_Sign(0, iv, 1, iv, unset));
  SHOW(C_DigestInit(0, (CK_MECHANISM *)unset));
  gcm[2] = *unset;
  SHOW(C_EncryptInit(session, &(CK_MECHANISM){CKM_AES_GCM, gcm, sizeof gcm}, key));
  free(unset);
}

/* Waits for a line of input in between. */
static void use_key_twice(void) {
  CK_ULONG found, count;
  printf("%lx\n", encrypt_in(session, &ecb));
  fflush(stdout);
  getchar();
  p11->C_FindObjectsInit(session, NULL, 0);
  p11->C_FindObjects(session, &found, 1, &count);
  p11->C_FindObjectsFinal(session);
  printf("%lx, %lu objects\n", encrypt_in(session, &ecb), count);
}

int main(int count, char **arguments) {
  const char *habit = arguments[1], *path = arguments[count - 1];
  void *library = dlopen(path, RTLD_NOW | RTLD_GLOBAL);
  if (library == NULL || log_in(library)) return 1;
  CK_RV rv = CKR_OK;
  if (strcmp(habit, "threads") == 0) use_threads();
  if (strcmp(habit, "pointers") == 0) pass_stray_pointers();
  if (strcmp(habit, "descriptors") == 0) close_descriptors();
  if (strcmp(habit, "signal") == 0) exit_from_signal();
  if (strcmp(habit, "unset") == 0) leave_fields_unset();
  if (strcmp(habit, "seccomp") == 0) {
    forbid(SYS_process_vm_readv, SECCOMP_RET_KILL_PROCESS);
    SHOW(C_DigestInit(0, NOWHERE));
  }
  if (strcmp(habit, "twice") == 0) use_key_twice();
  if (strcmp(habit, "secrets") == 0) {
    rv = encrypt_in(session, &ecb);
    SHOW(C_GetAttributeValue(session, key, &(CK_ATTRIBUTE){CKA_VALUE, (char[16]){0}, 16}, 1));
    SHOW(C_Login(session, 2, (CK_UTF8CHAR *)"user:secret-PIN", 15));
  }
  if (strcmp(habit, "sessions") == 0) {
    for (int i = 0; i < 2048; i++) rv |= p11->C_OpenSession(slot, 6, NULL, NULL, &session);
  }
  if (strcmp(habit, "loop") == 0) {
    for (int i = 0; i < 20000; i++) rv |= encrypt_in(session, &ecb);
  }
  if (strcmp(habit, "reload") == 0) {
    printf("%d\n", dlopen("libsofthsm2.so", RTLD_NOW | RTLD_NOLOAD) == library);
    rv = p11->C_Finalize(NULL) || dlclose(library) || dlclose(library) ||
         log_in(dlopen(path, RTLD_NOW));
  }
  printf("%lx, session %lu, key %lu\n", rv, session, key);
  return p11->C_Finalize(NULL) != CKR_OK;
}
