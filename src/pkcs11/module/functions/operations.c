/* Cryptographic operations, digests and random numbers. */
#include "call.h"
#include "caller.h"
#include "connection.h"

/* The functions of an operation that turns data into a result. */
#define SINGLE_PART(name, operation) \
  CK_RV name(CK_SESSION_HANDLE session, CK_BYTE_PTR data, CK_ULONG length, CK_BYTE_PTR result, \
             CK_ULONG_PTR result_length) { \
    return call_part(operation, LAST, CALL_##name, session, data, length, result, result_length); \
  }
#define FINAL(name, operation) \
  CK_RV name(CK_SESSION_HANDLE session, CK_BYTE_PTR result, CK_ULONG_PTR result_length) { \
    return call_part(operation, LAST, CALL_##name, session, result, result_length); \
  }
#define KEY_INIT(name, operation) \
  CK_RV name(CK_SESSION_HANDLE session, CK_MECHANISM *mechanism, CK_OBJECT_HANDLE key) { \
    return call_part(operation, INIT, CALL_##name, session, mechanism, key); \
  }
#define STREAM(name, operation) \
  CK_RV name(CK_SESSION_HANDLE session, CK_BYTE_PTR data, CK_ULONG length, CK_BYTE_PTR result, \
             CK_ULONG_PTR result_length) { \
    return call_part(operation, UPDATE, CALL_##name, session, data, length, result, \
                     result_length); \
  }
#define ABSORB(name, operation) \
  CK_RV name(CK_SESSION_HANDLE session, CK_BYTE_PTR data, CK_ULONG length) { \
    return call_part(operation, UPDATE, CALL_##name, session, data, length); \
  }

CK_RV C_EncryptInit(CK_SESSION_HANDLE session, CK_MECHANISM *mechanism, CK_OBJECT_HANDLE key) {
  return call_returning_iv(CALLER, CALL_C_EncryptInit, session, mechanism, key);
}

SINGLE_PART(C_Encrypt, ENCRYPT)
STREAM(C_EncryptUpdate, ENCRYPT)
FINAL(C_EncryptFinal, ENCRYPT)

KEY_INIT(C_DecryptInit, DECRYPT)
SINGLE_PART(C_Decrypt, DECRYPT)
STREAM(C_DecryptUpdate, DECRYPT)
FINAL(C_DecryptFinal, DECRYPT)

CK_RV C_DigestInit(CK_SESSION_HANDLE session, CK_MECHANISM *mechanism) {
  return call_part(DIGEST, INIT, CALL_C_DigestInit, session, mechanism);
}

SINGLE_PART(C_Digest, DIGEST)
ABSORB(C_DigestUpdate, DIGEST)

CK_RV C_DigestKey(CK_SESSION_HANDLE session, CK_OBJECT_HANDLE key) {
  return call_part(DIGEST, UPDATE, CALL_C_DigestKey, session, key);
}

FINAL(C_DigestFinal, DIGEST)

KEY_INIT(C_SignInit, SIGN)
SINGLE_PART(C_Sign, SIGN)
ABSORB(C_SignUpdate, SIGN)
FINAL(C_SignFinal, SIGN)

KEY_INIT(C_VerifyInit, VERIFY)

CK_RV C_Verify(CK_SESSION_HANDLE session, CK_BYTE_PTR data, CK_ULONG length, CK_BYTE_PTR signature,
               CK_ULONG signature_length) {
  return call_part(VERIFY, LAST, CALL_C_Verify, session, data, length, signature, signature_length);
}

ABSORB(C_VerifyUpdate, VERIFY)

CK_RV C_VerifyFinal(CK_SESSION_HANDLE session, CK_BYTE_PTR signature, CK_ULONG length) {
  return call_part(VERIFY, LAST, CALL_C_VerifyFinal, session, signature, length);
}

/* The daemon rejects the following functions, so they need no state here. */
#undef SINGLE_PART
#undef KEY_INIT
#define KEY_INIT(name) \
  CK_RV name(CK_SESSION_HANDLE session, CK_MECHANISM *mechanism, CK_OBJECT_HANDLE key) { \
    return call(CALL_##name, session, mechanism, key); \
  }
#define SINGLE_PART(name) \
  CK_RV name(CK_SESSION_HANDLE session, CK_BYTE_PTR data, CK_ULONG length, CK_BYTE_PTR result, \
             CK_ULONG_PTR result_length) { \
    return call(CALL_##name, session, data, length, result, result_length); \
  }

KEY_INIT(C_SignRecoverInit)
SINGLE_PART(C_SignRecover)
KEY_INIT(C_VerifyRecoverInit)
SINGLE_PART(C_VerifyRecover)
SINGLE_PART(C_DigestEncryptUpdate)
SINGLE_PART(C_DecryptDigestUpdate)
SINGLE_PART(C_SignEncryptUpdate)
SINGLE_PART(C_DecryptVerifyUpdate)

CK_RV C_GetOperationState(CK_SESSION_HANDLE session, CK_BYTE_PTR state, CK_ULONG_PTR length) {
  return call(CALL_C_GetOperationState, session, state, length);
}

CK_RV C_SetOperationState(CK_SESSION_HANDLE session, CK_BYTE_PTR state, CK_ULONG length,
                          CK_OBJECT_HANDLE encryption, CK_OBJECT_HANDLE authentication) {
  return call(CALL_C_SetOperationState, session, state, length, encryption, authentication);
}

/* The flags of mechanisms, in the order of `enum operation`. */
static const CK_FLAGS CANCELLED[OPERATIONS] = {0x100, 0x200, 0x400, 0x800, 0x2000};

CK_RV C_SessionCancel(CK_SESSION_HANDLE handle, CK_FLAGS flags) {
  pthread_mutex_lock(&module_lock);
  struct session *session = session_find(handle);
  for (int i = 0; session != NULL && i < OPERATIONS; i++) {
    if ((flags & CANCELLED[i]) == 0 || session->states[i] != HELD) continue;
    session_drop(session, (enum operation)i);
    session->states[i] = IDLE;
  }
  pthread_mutex_unlock(&module_lock);
  return call(CALL_C_SessionCancel, handle, flags);
}

CK_RV C_SeedRandom(CK_SESSION_HANDLE session, CK_BYTE_PTR seed, CK_ULONG length) {
  return call(CALL_C_SeedRandom, session, seed, length);
}

CK_RV C_GenerateRandom(CK_SESSION_HANDLE session, CK_BYTE_PTR data, CK_ULONG length) {
  CK_ULONG made = length;
  if (data == NULL) return bad_arguments(CALL_C_GenerateRandom);
  CK_RV rv = call(CALL_C_GenerateRandom, session, data, &made);
  return rv == CKR_OK && made != length ? CKR_DEVICE_ERROR : rv;
}

/* Legacy functions from before PKCS #11 2.01, when calls could run in parallel. */
CK_RV C_GetFunctionStatus(CK_SESSION_HANDLE session) {
  CK_SESSION_INFO info;
  CK_RV rv = C_GetSessionInfo(session, &info);
  return rv == CKR_OK ? CKR_FUNCTION_NOT_PARALLEL : rv;
}

CK_RV C_CancelFunction(CK_SESSION_HANDLE session) { return C_GetFunctionStatus(session); }
