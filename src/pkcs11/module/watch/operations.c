#include "operations.h"
#include <stdlib.h>

/* room for any result of one byte of input */
#define OUTPUT_BYTES 65536

/* The flags of C_SessionCancel. */
enum operation {
  NONE = 0,
  ENCRYPT_MESSAGES = 0x2,
  DECRYPT_MESSAGES = 0x4,
  SIGN_MESSAGES = 0x8,
  VERIFY_MESSAGES = 0x10,
  ENCRYPT = 0x100,
  DECRYPT = 0x200,
  DIGEST = 0x400,
  SIGN = 0x800,
  SIGN_RECOVER = 0x1000,
  VERIFY = 0x2000,
  VERIFY_RECOVER = 0x4000
};

/* The first and the last call of each. An error in one message does not end a series of them. */
static const struct steps {
  enum call_id first, last;
  enum operation operation;
} STEPS[] = {
    {CALL_C_EncryptInit, CALL_C_EncryptFinal, ENCRYPT},
    {CALL_C_DecryptInit, CALL_C_DecryptFinal, DECRYPT},
    {CALL_C_DigestInit, CALL_C_DigestFinal, DIGEST},
    {CALL_C_SignInit, CALL_C_SignFinal, SIGN},
    {CALL_C_SignRecoverInit, CALL_C_SignRecover, SIGN_RECOVER},
    {CALL_C_VerifyInit, CALL_C_VerifyFinal, VERIFY},
    {CALL_C_VerifyRecoverInit, CALL_C_VerifyRecover, VERIFY_RECOVER},
    {CALL_C_VerifySignatureInit, CALL_C_VerifySignatureFinal, VERIFY},
    {CALL_C_MessageEncryptInit, CALL_C_MessageEncryptInit, ENCRYPT_MESSAGES},
    {CALL_C_MessageDecryptInit, CALL_C_MessageDecryptInit, DECRYPT_MESSAGES},
    {CALL_C_MessageSignInit, CALL_C_MessageSignInit, SIGN_MESSAGES},
    {CALL_C_MessageVerifyInit, CALL_C_MessageVerifyInit, VERIFY_MESSAGES},
};

static enum operation find_operation(enum call_id step) {
  for (size_t i = 0; i < sizeof STEPS / sizeof *STEPS; i++) {
    if (step >= STEPS[i].first && step <= STEPS[i].last) return STEPS[i].operation;
  }
  return NONE;
}

/*
 * Runs an operation to its end, which may use its key. A single-part call should end it even if it
 * fails, but some libraries end a multi-part operation only with its Final call.
 */
static void finish(CK_SESSION_HANDLE session, enum operation operation, CK_BYTE *output) {
  CK_BYTE input = 0;
  CK_ULONG size = OUTPUT_BYTES, final_size = OUTPUT_BYTES;
  if (operation == ENCRYPT && real.C_Encrypt(session, &input, 1, output, &size) != CKR_OK) {
    real.C_EncryptFinal(session, output, &final_size);
  } else if (operation == DECRYPT && real.C_Decrypt(session, &input, 1, output, &size) != CKR_OK) {
    real.C_DecryptFinal(session, output, &final_size);
  } else if (operation == DIGEST && real.C_Digest(session, &input, 1, output, &size) != CKR_OK) {
    real.C_DigestFinal(session, output, &final_size);
  } else if (operation == SIGN && real.C_Sign(session, &input, 1, output, &size) != CKR_OK) {
    real.C_SignFinal(session, output, &final_size);
  } else if (operation == VERIFY && real.C_Verify(session, &input, 1, &input, 1) != CKR_OK) {
    real.C_VerifyFinal(session, &input, 1);
  } else if (operation == SIGN_RECOVER) {
    real.C_SignRecover(session, &input, 1, output, &size);
  } else if (operation == VERIFY_RECOVER) {
    real.C_VerifyRecover(session, &input, 1, output, &size);
  }
}

void operation_end(CK_SESSION_HANDLE session, enum call_id step) {
  enum operation operation = find_operation(step);
  if (operation == NONE || library_cancel(session, operation)) return;
  CK_BYTE *output = malloc(OUTPUT_BYTES);
  if (output != NULL) finish(session, operation, output);
  free(output);
}
