/* Creating, finding, reading and changing objects. */
#include "call.h"
#include "caller.h"
#include "inits.h"

CK_RV C_CreateObject(CK_SESSION_HANDLE session, CK_ATTRIBUTE *template, CK_ULONG count,
                     CK_OBJECT_HANDLE *object) {
  return call(CALL_C_CreateObject, session, template, count, object);
}

CK_RV C_CopyObject(CK_SESSION_HANDLE session, CK_OBJECT_HANDLE from, CK_ATTRIBUTE *template,
                   CK_ULONG count, CK_OBJECT_HANDLE *object) {
  return call(CALL_C_CopyObject, session, from, template, count, object);
}

CK_RV C_DestroyObject(CK_SESSION_HANDLE session, CK_OBJECT_HANDLE object) {
  forget_inits();
  return call(CALL_C_DestroyObject, session, object);
}

CK_RV C_GetObjectSize(CK_SESSION_HANDLE session, CK_OBJECT_HANDLE object, CK_ULONG_PTR size) {
  return call(CALL_C_GetObjectSize, session, object, size);
}

CK_RV C_GetAttributeValue(CK_SESSION_HANDLE session, CK_OBJECT_HANDLE object,
                          CK_ATTRIBUTE *template, CK_ULONG count) {
  return call(CALL_C_GetAttributeValue, session, object, template, count);
}

CK_RV C_SetAttributeValue(CK_SESSION_HANDLE session, CK_OBJECT_HANDLE object,
                          CK_ATTRIBUTE *template, CK_ULONG count) {
  forget_inits();
  return call(CALL_C_SetAttributeValue, session, object, template, count);
}

CK_RV C_FindObjectsInit(CK_SESSION_HANDLE session, CK_ATTRIBUTE *template, CK_ULONG count) {
  return call(CALL_C_FindObjectsInit, session, template, count);
}

/*
 * Without a buffer for handles, the cloudhsm profile counts the objects, up to `max`, as CloudHSM's
 * library does. The other profiles refuse that.
 */
CK_RV C_FindObjects(CK_SESSION_HANDLE session, CK_OBJECT_HANDLE *objects, CK_ULONG max,
                    CK_ULONG_PTR count) {
  bool lacks_pointer = count == NULL || (objects == NULL && call_is_strict());
  if (lacks_pointer) return bad_arguments(CALL_C_FindObjects);
  CK_ULONG found = max;
  CK_RV rv = call(CALL_C_FindObjects, session, objects, &found);
  /* the daemon answers an empty buffer with a count */
  if (rv == CKR_BUFFER_TOO_SMALL && max == 0) rv = CKR_OK;
  if (rv == CKR_OK) *count = found < max ? found : max;
  return rv;
}

CK_RV C_FindObjectsFinal(CK_SESSION_HANDLE session) {
  return call(CALL_C_FindObjectsFinal, session);
}

CK_RV C_GenerateKey(CK_SESSION_HANDLE session, CK_MECHANISM *mechanism, CK_ATTRIBUTE *template,
                    CK_ULONG count, CK_OBJECT_HANDLE *key) {
  return call(CALL_C_GenerateKey, session, mechanism, template, count, key);
}

CK_RV C_GenerateKeyPair(CK_SESSION_HANDLE session, CK_MECHANISM *mechanism,
                        CK_ATTRIBUTE *public_template, CK_ULONG public_count,
                        CK_ATTRIBUTE *private_template, CK_ULONG private_count,
                        CK_OBJECT_HANDLE *public_key, CK_OBJECT_HANDLE *private_key) {
  return call(CALL_C_GenerateKeyPair, session, mechanism, public_template, public_count,
              private_template, private_count, public_key, private_key);
}

CK_RV C_WrapKey(CK_SESSION_HANDLE session, CK_MECHANISM *mechanism, CK_OBJECT_HANDLE wrapping,
                CK_OBJECT_HANDLE key, CK_BYTE_PTR wrapped, CK_ULONG_PTR length) {
  return call_returning_iv(CALLER, CALL_C_WrapKey, session, mechanism, wrapping, key, wrapped,
                           length);
}

CK_RV C_UnwrapKey(CK_SESSION_HANDLE session, CK_MECHANISM *mechanism, CK_OBJECT_HANDLE unwrapping,
                  CK_BYTE_PTR wrapped, CK_ULONG length, CK_ATTRIBUTE *template, CK_ULONG count,
                  CK_OBJECT_HANDLE *key) {
  return call(CALL_C_UnwrapKey, session, mechanism, unwrapping, wrapped, length, template, count,
              key);
}

CK_RV C_DeriveKey(CK_SESSION_HANDLE session, CK_MECHANISM *mechanism, CK_OBJECT_HANDLE base,
                  CK_ATTRIBUTE *template, CK_ULONG count, CK_OBJECT_HANDLE *key) {
  return call(CALL_C_DeriveKey, session, mechanism, base, template, count, key);
}
