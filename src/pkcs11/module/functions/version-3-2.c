/* The functions that PKCS #11 3.2 added. */
#include "call.h"

/* Without a buffer, or with one that is too small, no key is created and `key` is left alone. */
CK_RV C_EncapsulateKey(CK_SESSION_HANDLE session, CK_MECHANISM *mechanism,
                       CK_OBJECT_HANDLE public_key, CK_ATTRIBUTE *template, CK_ULONG count,
                       CK_BYTE_PTR ciphertext, CK_ULONG_PTR length, CK_OBJECT_HANDLE *key) {
  if (ciphertext != NULL && key == NULL) return bad_arguments(CALL_C_EncapsulateKey);
  CK_OBJECT_HANDLE created = 0;
  CK_RV rv = call(CALL_C_EncapsulateKey, session, mechanism, public_key, template, count,
                  ciphertext, length, &created);
  if (rv == CKR_OK && ciphertext != NULL) *key = created;
  return rv;
}

CK_RV C_DecapsulateKey(CK_SESSION_HANDLE session, CK_MECHANISM *mechanism,
                       CK_OBJECT_HANDLE private_key, CK_ATTRIBUTE *template, CK_ULONG count,
                       CK_BYTE_PTR ciphertext, CK_ULONG length, CK_OBJECT_HANDLE *key) {
  return call(CALL_C_DecapsulateKey, session, mechanism, private_key, template, count, ciphertext,
              length, key);
}

/*
 * These share the session's verification with C_VerifyInit. Each counts as an UPDATE, which follows
 * an Init that is held, and is itself neither held nor sent directly to an HSM.
 */
CK_RV C_VerifySignatureInit(CK_SESSION_HANDLE session, CK_MECHANISM *mechanism,
                            CK_OBJECT_HANDLE key, CK_BYTE_PTR signature, CK_ULONG length) {
  return call_part(VERIFY, UPDATE, CALL_C_VerifySignatureInit, session, mechanism, key, signature,
                   length);
}

CK_RV C_VerifySignature(CK_SESSION_HANDLE session, CK_BYTE_PTR data, CK_ULONG length) {
  return call_part(VERIFY, UPDATE, CALL_C_VerifySignature, session, data, length);
}

CK_RV C_VerifySignatureUpdate(CK_SESSION_HANDLE session, CK_BYTE_PTR data, CK_ULONG length) {
  return call_part(VERIFY, UPDATE, CALL_C_VerifySignatureUpdate, session, data, length);
}

CK_RV C_VerifySignatureFinal(CK_SESSION_HANDLE session) {
  return call_part(VERIFY, UPDATE, CALL_C_VerifySignatureFinal, session);
}

CK_RV C_GetSessionValidationFlags(CK_SESSION_HANDLE session, CK_ULONG type, CK_FLAGS *flags) {
  return call(CALL_C_GetSessionValidationFlags, session, type, flags);
}

/* The daemon refuses the others, and needs only their session for that. */
#pragma GCC diagnostic ignored "-Wunused-parameter"
#define REFUSED(name, ...) \
  CK_RV name(CK_SESSION_HANDLE session, __VA_ARGS__) { return call(CALL_##name, session); }

REFUSED(C_AsyncComplete, CK_UTF8CHAR *function, CK_VOID_PTR result)
REFUSED(C_AsyncGetID, CK_UTF8CHAR *function, CK_ULONG_PTR id)
REFUSED(C_AsyncJoin, CK_UTF8CHAR *function, CK_ULONG id, CK_BYTE_PTR data, CK_ULONG length)
REFUSED(C_WrapKeyAuthenticated, CK_MECHANISM *mechanism, CK_OBJECT_HANDLE wrapping,
        CK_OBJECT_HANDLE key, CK_BYTE_PTR data, CK_ULONG data_length, CK_BYTE_PTR wrapped,
        CK_ULONG_PTR length)
REFUSED(C_UnwrapKeyAuthenticated, CK_MECHANISM *mechanism, CK_OBJECT_HANDLE unwrapping,
        CK_BYTE_PTR wrapped, CK_ULONG length, CK_ATTRIBUTE *template, CK_ULONG count,
        CK_BYTE_PTR data, CK_ULONG data_length, CK_OBJECT_HANDLE *key)
