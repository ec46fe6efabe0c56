/*
 * An application that uses PKCS #11 3.2.
 * Usage: version-3-2 MODULE PIN SCENARIO, where the scenario is one of
 *   version                     prints the default interface's version
 *   calls                       checks each new function
 *   drill                       encapsulates four times, and logs in again after an error
 *   encapsulate SET PUBLIC      prints a ciphertext and its secret for a public key
 *   decapsulate SET             generates a key pair, and prints its SubjectPublicKeyInfo. Then
 *                               prints the secret of the ciphertext in the file `ciphertext`, as
 *                               soon as it gets SIGUSR1
 * Bytes are in hex, and SET is a CKP_ number.
 */
#define _GNU_SOURCE
#include "driver.h"
#include <signal.h>

#define BYTES_MAX 2048
#define COUNT(array) (sizeof(array) / sizeof *(array))
#define CKK_GENERIC_SECRET 0x10UL
#define CKK_ML_KEM 0x49UL

static CK_FUNCTION_LIST_3_2 *p11;
static CK_SESSION_HANDLE session;
static CK_MECHANISM ML_KEM = {0x17, NULL, 0};
static CK_BBOOL NO = CK_FALSE;
static CK_ULONG GENERIC = CKK_GENERIC_SECRET;
static CK_ATTRIBUTE READABLE[] = {{CKA_KEY_TYPE, &GENERIC, sizeof GENERIC},
                                  {CKA_SENSITIVE, &NO, 1}};

static void print_hex(const CK_BYTE *bytes, CK_ULONG length) {
  for (CK_ULONG i = 0; i < length; i++) printf("%02x", bytes[i]);
  printf("\n");
  fflush(stdout);
}

static CK_ULONG read_attribute(CK_OBJECT_HANDLE key, CK_ATTRIBUTE_TYPE type, CK_BYTE *into) {
  CK_ATTRIBUTE wanted = {type, into, BYTES_MAX};
  CHECK(CKR_OK, p11->C_GetAttributeValue(session, key, &wanted, 1));
  return wanted.ulValueLen;
}

static void print_attribute(CK_OBJECT_HANDLE key, CK_ATTRIBUTE_TYPE type) {
  CK_BYTE value[BYTES_MAX];
  print_hex(value, read_attribute(key, type, value));
}

static void generate(CK_ULONG set, CK_ATTRIBUTE *more, CK_OBJECT_HANDLE pair[2]) {
  CK_MECHANISM mechanism = {0x0f, NULL, 0};
  CK_ATTRIBUTE open = {0x61d, &set, sizeof set};
  CHECK(CKR_OK,
        p11->C_GenerateKeyPair(session, &mechanism, &open, 1, more, more != NULL, pair, pair + 1));
}

static void run_encapsulate(CK_ULONG set, const char *hex) {
  CK_BYTE value[BYTES_MAX], ciphertext[BYTES_MAX];
  CK_ULONG length = 0, class = CKO_PUBLIC_KEY, type = CKK_ML_KEM;
  while (length < BYTES_MAX && sscanf(hex + 2 * length, "%2hhx", value + length) == 1) length++;
  CK_ATTRIBUTE template[] = {{CKA_CLASS, &class, sizeof class},
                             {CKA_KEY_TYPE, &type, sizeof type},
                             {CKA_PARAMETER_SET, &set, sizeof set},
                             {CKA_VALUE, value, length}};
  CK_OBJECT_HANDLE key, secret;
  CHECK(CKR_OK, p11->C_CreateObject(session, template, COUNT(template), &key));
  length = sizeof ciphertext;
  CHECK(CKR_OK,
        p11->C_EncapsulateKey(session, &ML_KEM, key, READABLE, 2, ciphertext, &length, &secret));
  print_hex(ciphertext, length);
  print_attribute(secret, CKA_VALUE);
}

static void run_decapsulate(CK_ULONG set) {
  sigset_t ready;
  sigemptyset(&ready);
  sigaddset(&ready, SIGUSR1);
  sigprocmask(SIG_BLOCK, &ready, NULL);
  CK_OBJECT_HANDLE pair[2], secret;
  generate(set, NULL, pair);
  print_attribute(pair[0], CKA_PUBLIC_KEY_INFO);
  sigwaitinfo(&ready, NULL);
  CK_BYTE ciphertext[BYTES_MAX];
  FILE *file = fopen("ciphertext", "rb");
  CK_ULONG length = fread(ciphertext, 1, sizeof ciphertext, file);
  fclose(file);
  CHECK(CKR_OK,
        p11->C_DecapsulateKey(session, &ML_KEM, pair[1], READABLE, 2, ciphertext, length, &secret));
  print_attribute(secret, CKA_VALUE);
}

static void run_drill(CK_FUNCTION_LIST *old, CK_SLOT_ID slot, char *pin) {
  CK_BYTE ciphertext[768], first[BYTES_MAX], second[BYTES_MAX];
  CK_OBJECT_HANDLE pair[2], secret, same;
  generate(1, NULL, pair);
  for (int done = 0, errors = 0; done < 4;) {
    CK_ULONG length = 0;
    CK_RV rv = CKR_OK;
    for (int i = 0; i < 2 && rv == CKR_OK; i++) {
      rv = p11->C_EncapsulateKey(session, &ML_KEM, pair[0], READABLE, 2, i ? ciphertext : NULL,
                                 &length, &secret);
    }
    if (rv == CKR_OK) {
      CHECK(CKR_OK, p11->C_DecapsulateKey(session, &ML_KEM, pair[1], READABLE, 2, ciphertext,
                                          length, &same));
      CHECK(read_attribute(secret, CKA_VALUE, first), read_attribute(same, CKA_VALUE, second));
      CHECK(0, (CK_ULONG)memcmp(first, second, 32));
      done++;
      continue;
    }
    CHECK(1, ++errors);
    CHECK(CKR_OK, p11->C_CloseAllSessions(slot));
    session = open_session(old, slot);
    CHECK(CKR_OK, login(old, session, pin));
    generate(1, NULL, pair);
  }
}

static void check_buffers(void) {
  CK_OBJECT_HANDLE pair[2], secret = 7, same;
  CK_BYTE ciphertext[768], first[BYTES_MAX], second[BYTES_MAX];
  CK_ULONG length = 0;
  generate(1, NULL, pair);
#define ENCAPSULATE(...) p11->C_EncapsulateKey(session, &ML_KEM, pair[0], READABLE, 2, __VA_ARGS__)
  CHECK(CKR_OK, ENCAPSULATE(NULL, &length, NULL));
  CHECK(768, length);
  for (CK_ULONG size = 0; size < 768; size += 767) {
    length = size;
    CHECK(CKR_BUFFER_TOO_SMALL, ENCAPSULATE(ciphertext, &length, &secret));
    CHECK(768, length);
  }
  CHECK(CKR_OK, ENCAPSULATE(NULL, &length, &secret));
  CHECK(7, secret);
  CHECK(CKR_ARGUMENTS_BAD, ENCAPSULATE(ciphertext, &length, NULL));
  CHECK(CKR_ARGUMENTS_BAD, ENCAPSULATE(ciphertext, NULL, &secret));
  CHECK(CKR_OK, ENCAPSULATE(ciphertext, &length, &secret));
#define DECAPSULATE(...) p11->C_DecapsulateKey(session, &ML_KEM, pair[1], READABLE, 2, __VA_ARGS__)
  CHECK(CKR_ARGUMENTS_BAD, DECAPSULATE(NULL, 768, &same));
  CHECK(CKR_ARGUMENTS_BAD, DECAPSULATE(ciphertext, 768, NULL));
  CHECK(CKR_OK, DECAPSULATE(ciphertext, 768, &same));
  CHECK(32, read_attribute(secret, CKA_VALUE, first));
  CHECK(32, read_attribute(same, CKA_VALUE, second));
  CHECK(0, (CK_ULONG)memcmp(first, second, 32));
}

/* Reads a nested template as the standard describes: its size, its lengths, then its values. */
static void check_nested(void) {
  CK_OBJECT_HANDLE pair[2];
  generate(1, &(CK_ATTRIBUTE){0x62b, READABLE, sizeof READABLE}, pair);
  CK_ULONG type = 0;
  CK_BBOOL sensitive = CK_TRUE;
  CK_ATTRIBUTE nested[2] = {{0}}, outer = {0x62b, NULL, 0};
  CHECK(CKR_OK, p11->C_GetAttributeValue(session, pair[1], &outer, 1));
  CHECK(sizeof nested, outer.ulValueLen);
  outer.pValue = nested;
  CHECK(CKR_OK, p11->C_GetAttributeValue(session, pair[1], &outer, 1));
  CHECK(CKA_KEY_TYPE, nested[0].type);
  CHECK(sizeof type, nested[0].ulValueLen);
  nested[0].pValue = &type;
  nested[1].pValue = &sensitive;
  CHECK(CKR_OK, p11->C_GetAttributeValue(session, pair[1], &outer, 1));
  CHECK(CKK_GENERIC_SECRET, type);
  CHECK(CK_FALSE, sensitive);
  nested[0].ulValueLen = 4;
  CHECK(CKR_BUFFER_TOO_SMALL, p11->C_GetAttributeValue(session, pair[1], &outer, 1));
}

/* The module holds back a repeated C_VerifyInit, and then sends C_Verify directly to an HSM. */
static void check_verification(CK_FUNCTION_LIST *old) {
  CK_OBJECT_HANDLE open, secret;
  CK_BYTE digest[32] = {1}, other[32] = {2}, signature[64];
  CK_MECHANISM ecdsa = {CKM_ECDSA, NULL, 0};
  make_pair(old, session, CK_TRUE, &open, &secret);
  CHECK(CKR_OK, sign(old, session, secret, digest, signature));
  for (int i = 0; i < 12; i++) {
    for (int j = 0; j < 2; j++) CHECK(CKR_OK, verify(old, session, open, digest, signature));
    CHECK(CKR_OK, p11->C_VerifyInit(session, &ecdsa, open));
    CHECK(CKR_OPERATION_ACTIVE, p11->C_VerifySignatureInit(session, &ecdsa, open, signature, 64));
    CHECK(CKR_OPERATION_NOT_INITIALIZED, p11->C_VerifySignature(session, digest, 32));
    CHECK(CKR_OK, p11->C_Verify(session, digest, 32, signature, 64));
    CHECK(CKR_SIGNATURE_LEN_RANGE,
          p11->C_VerifySignatureInit(session, &ecdsa, open, signature, 63));
    CHECK(CKR_OK, p11->C_VerifySignatureInit(session, &ecdsa, open, signature, 64));
    CHECK(CKR_OPERATION_ACTIVE, p11->C_VerifyInit(session, &ecdsa, open));
    CHECK(CKR_OPERATION_NOT_INITIALIZED, p11->C_Verify(session, digest, 32, signature, 64));
    CHECK(i % 2 ? CKR_SIGNATURE_INVALID : CKR_OK,
          p11->C_VerifySignature(session, i % 2 ? other : digest, 32));
  }
  CHECK(CKR_OK, p11->C_VerifySignatureInit(session, &ecdsa, open, signature, 64));
  CHECK(CKR_OK, p11->C_VerifySignatureInit(session, NULL, 0, NULL, 0));
  CHECK(CKR_OK, p11->C_VerifySignatureInit(session, &ecdsa, open, signature, 64));
  CHECK(CKR_OK, p11->C_SessionCancel(session, 0x2000));
  CHECK(CKR_OPERATION_NOT_INITIALIZED, p11->C_VerifySignatureUpdate(session, digest, 32));
  CHECK(CKR_OPERATION_NOT_INITIALIZED, p11->C_VerifySignatureFinal(session));
}

static void check_the_rest(CK_SLOT_ID slot) {
  CK_FLAGS flags = 1;
  CK_SESSION_HANDLE other;
  CHECK(104, (sizeof *p11 - sizeof(void *)) / sizeof(void *));
  CHECK(CKR_OK, p11->C_GetSessionValidationFlags(session, 1, &flags));
  CHECK(0, flags);
  CHECK(CKR_ARGUMENTS_BAD, p11->C_GetSessionValidationFlags(session, 2, &flags));
  CHECK(0x205, p11->C_OpenSession(slot, CKF_SERIAL_SESSION | 8, NULL, NULL, &other));
  CK_RV refused[] = {
      p11->C_AsyncComplete(session, NULL, NULL), p11->C_AsyncGetID(session, NULL, NULL),
      p11->C_AsyncJoin(session, NULL, 0, NULL, 0),
      p11->C_WrapKeyAuthenticated(session, NULL, 0, 0, NULL, 0, NULL, NULL),
      p11->C_UnwrapKeyAuthenticated(session, NULL, 0, NULL, 0, NULL, 0, NULL, 0, NULL)};
  for (size_t i = 0; i < COUNT(refused); i++) CHECK(CKR_FUNCTION_NOT_SUPPORTED, refused[i]);
  CHECK(CKR_MECHANISM_INVALID, p11->C_SignInit(session, &(CK_MECHANISM){0x2e, NULL, 0}, 1));
}

int main(int words, char **word) {
  if (words < 4) return 2;
  p11 = load_default(word[1]);
  if (strcmp(word[3], "version") == 0) {
    return printf("%d.%d\n", p11->version.major, p11->version.minor) < 0;
  }
  CK_FUNCTION_LIST *old = load(word[1], 0);
  CHECK(CKR_OK, p11->C_Initialize(NULL));
  CK_SLOT_ID slot = first_slot(old);
  session = open_session(old, slot);
  CHECK(CKR_OK, login(old, session, word[2]));
  if (words == 6) run_encapsulate(strtoul(word[4], NULL, 10), word[5]);
  if (words == 5) run_decapsulate(strtoul(word[4], NULL, 10));
  if (strcmp(word[3], "drill") == 0) run_drill(old, slot, word[2]);
  if (strcmp(word[3], "calls") == 0) {
    check_buffers();
    check_nested();
    check_verification(old);
    check_the_rest(slot);
  }
  CHECK(CKR_OK, p11->C_Finalize(NULL));
  return 0;
}
