// SoftHSM2 as a build with the C++ library's assertions behaves. REAL is the real library's path.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <limits.h>
#include <p11-kit/pkcs11.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/sendfile.h>

static CK_FUNCTION_LIST functions;
static CK_C_EncryptInit encrypt_init;
static CK_C_DecryptInit decrypt_init;

static void check(const CK_MECHANISM *mechanism) {
  const CK_GCM_PARAMS *parameter = mechanism->pParameter;
  if (mechanism->mechanism == CKM_AES_GCM && parameter->ulAADLen == 0) abort();
}

static CK_RV checked_encrypt(CK_SESSION_HANDLE session, CK_MECHANISM *how, CK_OBJECT_HANDLE key) {
  check(how);
  return encrypt_init(session, how, key);
}

static CK_RV checked_decrypt(CK_SESSION_HANDLE session, CK_MECHANISM *how, CK_OBJECT_HANDLE key) {
  check(how);
  return decrypt_init(session, how, key);
}

// An HSM loads a copy of this library for each token, and each needs a SoftHSM2 of its own.
static void *load_own_copy(void) {
  static void *library;
  if (library) return library;
  char path[32];
  int copy = memfd_create("softhsm2", 0);
  sendfile(copy, open(REAL, O_RDONLY), NULL, INT_MAX);
  snprintf(path, sizeof path, "/proc/self/fd/%d", copy);
  return library = dlopen(path, RTLD_NOW);
}

CK_RV C_GetFunctionList(CK_FUNCTION_LIST **list) {
  CK_C_GetFunctionList get = (CK_C_GetFunctionList)dlsym(load_own_copy(), __func__);
  CK_RV rv = get(list);
  functions = **list;
  encrypt_init = functions.C_EncryptInit;
  decrypt_init = functions.C_DecryptInit;
  functions.C_EncryptInit = checked_encrypt;
  functions.C_DecryptInit = checked_decrypt;
  *list = &functions;
  return rv;
}
