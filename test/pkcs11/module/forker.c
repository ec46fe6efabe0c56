/* Logs in to the first token, forks and exits. The child prints what it can still do with a key. */
#define _POSIX_C_SOURCE 200809L
#include <dlfcn.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>
#include "tables.h"

#define AES_ECB 0x1081

int main(int count, char **arguments) {
  CK_RV (*get_list)(CK_FUNCTION_LIST **);
  *(void **)&get_list = dlsym(dlopen(arguments[count - 1], RTLD_NOW), "C_GetFunctionList");
  CK_FUNCTION_LIST *p11;
  CK_ULONG slots[2], slot_count = 2, session, key, found;
  if (get_list(&p11) || p11->C_Initialize(NULL) || p11->C_GetSlotList(1, slots, &slot_count) ||
      p11->C_OpenSession(slots[0], CKF_SERIAL_SESSION, NULL, NULL, &session) ||
      p11->C_Login(session, 1, (CK_UTF8CHAR *)"1234", 4) ||
      p11->C_FindObjectsInit(session, NULL, 0) || p11->C_FindObjects(session, &key, 1, &found) ||
      p11->C_FindObjectsFinal(session)) {
    return 1;
  }
  pid_t parent = getpid();
  if (fork() != 0) _exit(0);
  while (getppid() == parent) nanosleep(&(struct timespec){0, 1000000}, NULL);

  CK_SESSION_INFO info = {0};
  CK_RV rv = p11->C_GetSessionInfo(session, &info);
  printf("session %lx, state %lu\n", rv, info.state);
  CK_MECHANISM mechanism = {AES_ECB, NULL, 0};
  unsigned char block[16] = {0};
  CK_ULONG length = sizeof block;
  rv = p11->C_EncryptInit(session, &mechanism, key);
  if (rv == CKR_OK) rv = p11->C_Encrypt(session, block, length, block, &length);
  printf("encrypt %lx: %02x%02x\n", rv, block[0], block[1]);
  printf("initialize %lx\n", p11->C_Initialize(NULL));
  printf("close %lx\n", p11->C_CloseSession(session));
  return 0;
}
