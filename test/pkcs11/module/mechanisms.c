/*
 * Encrypts with triple DES and signs with ML-DSA. Prints each signature that the test compares with
 * a known value, and "killing" when the test may kill an HSM.
 * Usage: mechanisms MODULE PIN
 */
#include <time.h>
#include "driver.h"

#define COUNT(array) (sizeof(array) / sizeof *(array))
/* the length of an ML-DSA-44 signature */
#define SIGNATURE 2420

static CK_FUNCTION_LIST *p11;
static CK_SESSION_HANDLE session;
static CK_BYTE message[] = "what is signed", context[] = "orders";
static CK_ULONG secret_key = 4, des3 = 0x15, private_key = 3, ml_dsa = 0x4a, ml_dsa_44 = 1;

/* The example of NIST SP 800-67, appendix B. */
static void encrypt_as_known(void) {
  CK_BYTE value[] = {0x01, 0x23, 0x45, 0x67, 0x89, 0xab, 0xcd, 0xef, 0x23, 0x45, 0x67, 0x89,
                     0xab, 0xcd, 0xef, 0x01, 0x45, 0x67, 0x89, 0xab, 0xcd, 0xef, 0x01, 0x23};
  CK_BYTE known[] = {0xa8, 0x26, 0xfd, 0x8c, 0xe5, 0x3b, 0x85, 0x5f, 0xcc, 0xe2, 0x1c, 0x81,
                     0x12, 0x25, 0x6f, 0xe6, 0x68, 0xd5, 0xc0, 0x5d, 0xd9, 0xb6, 0xb9, 0x00};
  CK_BYTE text[] = "The qufck brown fox jump", iv[8] = {0}, made[32], back[32];
  CK_ATTRIBUTE template[] = {{0, &secret_key, sizeof secret_key},
                             {0x100, &des3, sizeof des3},
                             {0x11, value, sizeof value}};
  CK_OBJECT_HANDLE key;
  CHECK(CKR_OK, p11->C_CreateObject(session, template, COUNT(template), &key));
  CK_MECHANISM ecb = {0x132, NULL, 0}, padded = {0x136, iv, sizeof iv};
  CK_ULONG length = sizeof made;
  CHECK(CKR_OK, p11->C_EncryptInit(session, &ecb, key));
  CHECK(CKR_OK, p11->C_Encrypt(session, text, 24, made, &length));
  CHECK(24, length);
  CHECK(0, (CK_ULONG)memcmp(made, known, sizeof known));
  padded.ulParameterLen = 7;
  CHECK(CKR_MECHANISM_PARAM_INVALID, p11->C_EncryptInit(session, &padded, key));
  padded.ulParameterLen = 8;
  length = sizeof made;
  CHECK(CKR_OK, p11->C_EncryptInit(session, &padded, key));
  CHECK(CKR_OK, p11->C_Encrypt(session, text, 24, made, &length));
  CHECK(32, length);
  CHECK(CKR_OK, p11->C_DecryptInit(session, &padded, key));
  CHECK(CKR_OK, p11->C_Decrypt(session, made, 32, back, &length));
  CHECK(24, length);
  CHECK(0, (CK_ULONG)memcmp(back, text, 24));
}

static CK_RV sign_by(CK_MECHANISM mechanism, CK_OBJECT_HANDLE key, CK_BYTE *data, CK_ULONG count,
                     CK_BYTE signature[SIGNATURE]) {
  CK_ULONG length = SIGNATURE;
  CK_RV rv = p11->C_SignInit(session, &mechanism, key);
  if (rv == CKR_OK) rv = p11->C_Sign(session, data, count, signature, &length);
  if (rv == CKR_OK) CHECK(SIGNATURE, length);
  return rv;
}

static void print(CK_BYTE signature[SIGNATURE]) {
  for (int i = 0; i < SIGNATURE; i++) printf("%02x", signature[i]);
  printf("\n");
}

/* Creates a key from its seed, and signs with each kind of context struct. */
static void sign_as_known(void) {
  CK_BYTE seed[32], digest[48], signature[SIGNATURE];
  CK_ULONG length = sizeof digest;
  for (int i = 0; i < 32; i++) seed[i] = (CK_BYTE)i;
  CK_ATTRIBUTE template[] = {{0, &private_key, sizeof private_key},
                             {0x100, &ml_dsa, sizeof ml_dsa},
                             {0x61d, &ml_dsa_44, sizeof ml_dsa_44},
                             {0x637, seed, sizeof seed}};
  CK_OBJECT_HANDLE key;
  CHECK(CKR_OK, p11->C_CreateObject(session, template, COUNT(template), &key));
  CK_SIGN_ADDITIONAL_CONTEXT pure = {2, context, 6};
  CK_MECHANISM by = {0x1d, &pure, sizeof pure};
  CHECK(CKR_OK, sign_by(by, key, message, 14, signature));
  print(signature);
  CK_MECHANISM sha384 = {0x260, NULL, 0};
  CHECK(CKR_OK, p11->C_DigestInit(session, &sha384));
  CHECK(CKR_OK, p11->C_Digest(session, message, 14, digest, &length));
  CK_HASH_SIGN_ADDITIONAL_CONTEXT hashed = {2, context, 6, 0x260};
  by = (CK_MECHANISM){0x1f, &hashed, sizeof hashed};
  CHECK(CKR_OK, sign_by(by, key, digest, sizeof digest, signature));
  print(signature);
  by.ulParameterLen = 8;
  CHECK(CKR_MECHANISM_PARAM_INVALID, sign_by(by, key, digest, sizeof digest, signature));
}

/* Generates a key pair on the token, and keeps signing while an HSM is killed. */
static void sign_on(void) {
  CK_BBOOL yes = 1;
  CK_ATTRIBUTE template[] = {{1, &yes, 1}, {0x61d, &ml_dsa_44, sizeof ml_dsa_44}};
  CK_MECHANISM generate = {0x1c, NULL, 0}, by = {0x1d, NULL, 0};
  CK_OBJECT_HANDLE open, secret;
  CHECK(CKR_OK,
        p11->C_GenerateKeyPair(session, &generate, template, 2, template, 1, &open, &secret));
  CK_BYTE value[1312], signature[SIGNATURE];
  CK_ATTRIBUTE wanted = {0x11, value, sizeof value};
  CHECK(CKR_OK, p11->C_GetAttributeValue(session, open, &wanted, 1));
  CHECK(sizeof value, wanted.ulValueLen);
  CK_ULONG length = SIGNATURE - 1;
  CHECK(CKR_OK, p11->C_SignInit(session, &by, secret));
  CHECK(CKR_BUFFER_TOO_SMALL, p11->C_Sign(session, message, 14, signature, &length));
  CHECK(SIGNATURE, length);
  CHECK(CKR_OK, p11->C_Sign(session, message, 14, signature, &length));
  printf("killing\n");
  fflush(stdout);
  for (time_t end = time(NULL) + 2; time(NULL) < end;) {
    CHECK(CKR_OK, sign_by(by, secret, message, 14, signature));
    CHECK(CKR_OK, p11->C_VerifyInit(session, &by, open));
    CHECK(CKR_OK, p11->C_Verify(session, message, 14, signature, SIGNATURE));
  }
  signature[9] ^= 1;
  CHECK(CKR_OK, p11->C_VerifyInit(session, &by, open));
  /* CKR_SIGNATURE_INVALID */
  CHECK(0xc0, p11->C_Verify(session, message, 14, signature, SIGNATURE));
}

int main(int count, char **words) {
  if (count < 3) return 2;
  p11 = load(words[1], 0);
  CHECK(CKR_OK, p11->C_Initialize(NULL));
  session = open_session(p11, first_slot(p11));
  CHECK(CKR_OK, login(p11, session, words[2]));
  encrypt_as_known();
  sign_as_known();
  sign_on();
  CHECK(CKR_OK, p11->C_Finalize(NULL));
  return 0;
}
