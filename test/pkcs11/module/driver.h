/*
 * Helpers shared by the drivers: loading the module under test, and checks that report where they
 * failed.
 */
#ifndef DRIVER_H
#define DRIVER_H
#include <dlfcn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include "tables.h"

#define CHECK(expected, found) check(#found, __LINE__, (expected), (found))

static inline void check(const char *what, int line, CK_ULONG expected, CK_ULONG found) {
  if (expected == found) return;
  printf("line %d: %s is 0x%lx, not 0x%lx\n", line, what, found, expected);
  fflush(stdout);
  _Exit(1);
}

/* Loads a module and returns its function list. `flags` are added to the flags of dlopen. */
static inline CK_FUNCTION_LIST *load(const char *path, int flags) {
  void *module = dlopen(path, RTLD_NOW | RTLD_LOCAL | flags);
  if (module == NULL) {
    printf("%s\n", dlerror());
    exit(1);
  }
  CK_RV (*get)(CK_FUNCTION_LIST **);
  *(void **)&get = dlsym(module, "C_GetFunctionList");
  CK_FUNCTION_LIST *list = NULL;
  CHECK(CKR_OK, get(&list));
  return list;
}

/* Loads a module and returns its default interface, which has 3.2's functions only if it says so.
 */
static inline CK_FUNCTION_LIST_3_2 *load_default(const char *path) {
  load(path, 0);
  CK_RV (*get)(CK_UTF8CHAR *, CK_VERSION *, CK_INTERFACE **, CK_FLAGS);
  *(void **)&get = dlsym(dlopen(path, RTLD_NOW), "C_GetInterface");
  CK_INTERFACE *found = NULL;
  CHECK(CKR_OK, get(NULL, NULL, &found, 0));
  return found->pFunctionList;
}

static inline CK_SLOT_ID first_slot(CK_FUNCTION_LIST *p11) {
  CK_SLOT_ID slots[8];
  CK_ULONG count = 8;
  CHECK(CKR_OK, p11->C_GetSlotList(1, slots, &count));
  CHECK(1, count > 0);
  return slots[0];
}

static inline CK_SESSION_HANDLE open_session(CK_FUNCTION_LIST *p11, CK_SLOT_ID slot) {
  CK_SESSION_HANDLE session = 0;
  CHECK(CKR_OK, p11->C_OpenSession(slot, 6, NULL, NULL, &session));
  return session;
}

static inline CK_RV login(CK_FUNCTION_LIST *p11, CK_SESSION_HANDLE session, char *pin) {
  return p11->C_Login(session, 1, (CK_UTF8CHAR *)pin, strlen(pin));
}

/* Generates a P-256 key pair. */
static inline void make_pair(CK_FUNCTION_LIST *p11, CK_SESSION_HANDLE session, CK_BBOOL on_token,
                             CK_OBJECT_HANDLE *open, CK_OBJECT_HANDLE *secret) {
  CK_BYTE curve[] = {6, 8, 0x2a, 0x86, 0x48, 0xce, 0x3d, 3, 1, 7};
  CK_ATTRIBUTE common[] = {{1, &on_token, 1}, {0x180, curve, sizeof curve}};
  CK_MECHANISM mechanism = {CKM_EC_KEY_PAIR_GEN, NULL, 0};
  CHECK(CKR_OK, p11->C_GenerateKeyPair(session, &mechanism, common, 2, common, 1, open, secret));
}

static inline CK_RV sign(CK_FUNCTION_LIST *p11, CK_SESSION_HANDLE session, CK_OBJECT_HANDLE key,
                         CK_BYTE digest[32], CK_BYTE signature[64]) {
  CK_MECHANISM mechanism = {CKM_ECDSA, NULL, 0};
  CK_ULONG length = 64;
  CK_RV rv = p11->C_SignInit(session, &mechanism, key);
  if (rv == CKR_OK) rv = p11->C_Sign(session, digest, 32, signature, &length);
  if (rv == CKR_OK) CHECK(64, length);
  return rv;
}

static inline CK_RV verify(CK_FUNCTION_LIST *p11, CK_SESSION_HANDLE session, CK_OBJECT_HANDLE key,
                           CK_BYTE digest[32], CK_BYTE signature[64]) {
  CK_MECHANISM mechanism = {CKM_ECDSA, NULL, 0};
  CK_RV rv = p11->C_VerifyInit(session, &mechanism, key);
  return rv == CKR_OK ? p11->C_Verify(session, digest, 32, signature, 64) : rv;
}

#endif
