/*
 * A program that works with any PKCS #11 library: portable MODE LIBRARY
 * It uses the last token. NSS's softoken gets its parameters from $LIBRARY_PARAMETERS.
 */
#define _GNU_SOURCE
#include <unistd.h>
#include "driver.h"

#define SHOW(call) printf("%s %lx\n", #call, call)

static CK_FUNCTION_LIST *p11;
static CK_ULONG slot, session, key;
static CK_BYTE data[16], output[512];
static char *pin = "12345678";

static void initialize(void) {
  CK_C_INITIALIZE_ARGS threaded = {.flags = 2, .pReserved = getenv("LIBRARY_PARAMETERS")};
  CK_ULONG slots[8], count = 8;
  CK_TOKEN_INFO token;
  CHECK(CKR_OK, p11->C_Initialize(&threaded));
  CHECK(CKR_OK, p11->C_GetSlotList(1, slots, &count));
  for (CK_ULONG i = 0; i < count; i++) {
    CHECK(CKR_OK, p11->C_GetTokenInfo(slots[i], &token));
    if (token.flags & CKF_TOKEN_INITIALIZED) slot = slots[i];
  }
}

static CK_RV log_in(void) {
  CK_SESSION_INFO info;
  CK_RV rv = session == 0 ? CKR_SESSION_HANDLE_INVALID : p11->C_GetSessionInfo(session, &info);
  if (rv != CKR_OK) rv = p11->C_OpenSession(slot, 6, NULL, NULL, &session);
  if (rv == CKR_OK) rv = login(p11, session, pin);
  return rv == CKR_USER_ALREADY_LOGGED_IN ? CKR_OK : rv;
}

static CK_RV generate(CK_BBOOL on_token, char *label) {
  CK_ATTRIBUTE aes[] = {{CKA_VALUE_LEN, &(CK_ULONG){16}, sizeof(CK_ULONG)},
                        {CKA_LABEL, label, strlen(label)},
                        {CKA_TOKEN, &on_token, 1},
                        {CKA_PRIVATE, "\1", 1},
                        {CKA_ENCRYPT, "\1", 1},
                        {CKA_DECRYPT, "\1", 1}};
  return p11->C_GenerateKey(session, &(CK_MECHANISM){CKM_AES_KEY_GEN, NULL, 0}, aes, 6, &key);
}

static CK_RV find_or_generate(void) {
  char label[32];
  CK_ATTRIBUTE search = {CKA_LABEL, label, (CK_ULONG)sprintf(label, "key-%d", getpid())};
  CK_ULONG count = 0;
  CK_RV rv = p11->C_FindObjectsInit(session, &search, 1);
  if (rv == CKR_OK) rv = p11->C_FindObjects(session, &key, 1, &count);
  if (rv == CKR_OK) rv = p11->C_FindObjectsFinal(session);
  return rv == CKR_OK && count == 0 ? generate(1, label) : rv;
}

static CK_RV encrypt_in_parts(void) {
  CK_RV rv = p11->C_EncryptInit(session, &(CK_MECHANISM){CKM_AES_CBC_PAD, data, 16}, key);
  if (rv == CKR_OK) rv = p11->C_EncryptUpdate(session, data, 16, output, &(CK_ULONG){512});
  return rv == CKR_OK ? p11->C_EncryptFinal(session, output, &(CK_ULONG){512}) : rv;
}

/* "careful" finds its key again after an error, "forgetful" does not, and "naive" gives up. */
static void work(const char *mode) {
  int failures = 0;
  for (int done = 0; done < 8;) {
    CK_RV rv = key == 0 || failures > 0 ? log_in() : CKR_OK;
    if (rv == CKR_OK && key == 0) rv = find_or_generate();
    if (rv == CKR_OK) rv = encrypt_in_parts();
    done += rv == CKR_OK;
    failures = rv == CKR_OK ? 0 : failures + 1;
    if (rv == CKR_OK) continue;
    bool may_pass = rv == CKR_DEVICE_REMOVED || (failures < 8 && rv != CKR_OPERATION_ACTIVE);
    if (strcmp(mode, "naive") == 0 || !may_pass) CHECK(CKR_OK, rv);
    if (strcmp(mode, "careful") == 0) key = 0;
    if (rv == CKR_DEVICE_REMOVED) usleep(100000);
    if (rv != CKR_DEVICE_ERROR || failures < 3) continue;
    p11->C_Finalize(NULL);
    session = key = 0;
    initialize();
  }
}

/* Starts each kind of operation again after its Final call has been made to fail. */
static void repeat_operations(void) {
  CK_MECHANISM rsa = {CKM_RSA_PKCS_KEY_PAIR_GEN, NULL, 0}, signing = {CKM_SHA1_RSA_PKCS, NULL, 0};
  CK_ATTRIBUTE open[] = {{CKA_MODULUS_BITS, &(CK_ULONG){1024}, sizeof(CK_ULONG)},
                         {CKA_PUBLIC_EXPONENT, "\1\0\1", 3},
                         {CKA_VERIFY, "\1", 1}};
  CK_ATTRIBUTE secret = {CKA_SIGN, "\1", 1};
  CK_OBJECT_HANDLE public, private;
  CHECK(CKR_OK, p11->C_GenerateKeyPair(session, &rsa, open, 3, &secret, 1, &public, &private));
  for (int in_parts = 0; in_parts < 3; in_parts++) {
    CK_ULONG size = sizeof output;
    CHECK(CKR_OK, p11->C_SignInit(session, &signing, private));
    if (in_parts) p11->C_SignUpdate(session, data, 16);
    CHECK(CKR_DEVICE_ERROR, p11->C_SignFinal(session, output, &size));
    CHECK(CKR_OK, p11->C_VerifyInit(session, &signing, public));
    if (in_parts) p11->C_VerifyUpdate(session, data, 16);
    CHECK(CKR_DEVICE_ERROR, p11->C_VerifyFinal(session, output, 128));
    CHECK(CKR_OK, p11->C_DigestInit(session, &(CK_MECHANISM){CKM_SHA256, NULL, 0}));
    if (in_parts) p11->C_DigestUpdate(session, data, 16);
    CHECK(CKR_DEVICE_ERROR, p11->C_DigestFinal(session, output, &size));
    CHECK(CKR_OK, p11->C_EncryptInit(session, &(CK_MECHANISM){CKM_AES_ECB, NULL, 0}, key));
    if (in_parts) p11->C_EncryptUpdate(session, data, 16, output, &(CK_ULONG){512});
    CHECK(CKR_DEVICE_ERROR, p11->C_EncryptFinal(session, output, &size));
    CHECK(CKR_OK, p11->C_DecryptInit(session, &(CK_MECHANISM){CKM_AES_CBC_PAD, data, 16}, key));
    if (in_parts) p11->C_DecryptUpdate(session, data, 16, output, &(CK_ULONG){512});
    CHECK(CKR_DEVICE_ERROR, p11->C_DecryptFinal(session, output, &size));
  }
}

/* Prints every interface, and encrypts a message with a function that has nine parameters. */
static void use_interfaces(const char *path) {
  if (dlsym(dlopen(path, RTLD_NOW), "C_GetInterface") == NULL) return;
  CK_FUNCTION_LIST_3_2 *newest = load_default(path);
  CK_INTERFACE all[8] = {0};
  CK_ULONG count = 8, size = sizeof output;
  CHECK(CKR_OK, newest->C_GetInterfaceList(all, &count));
  /* opencryptoki 3.23 has left the count as it was */
  CHECK(CKR_OK, newest->C_GetInterfaceList(NULL, &count));
  for (CK_INTERFACE *one = all; one < all + count; one++) {
    CK_FUNCTION_LIST *list = one->pFunctionList;
    CK_INFO info = {0};
    if (strcmp((char *)one->pInterfaceName, "PKCS 11") == 0) SHOW(list->C_GetInfo(&info));
    printf("%s %d.%d, flags %lu, reports %d.%d\n", one->pInterfaceName, list->version.major,
           list->version.minor, one->flags, info.cryptokiVersion.major, info.cryptokiVersion.minor);
  }
  CK_RV (*messages[CK_MESSAGE_FUNCTIONS])(CK_SESSION_HANDLE, ...);
  memcpy(messages, newest->messages, sizeof messages);
  enum { INIT, ENCRYPT, FINAL = 4, SIGN_NEXT = 13 };
  CK_BYTE tag[16];
  CK_ULONG gcm[] = {(CK_ULONG)data, 12, 0, 0, (CK_ULONG)tag, 128};
  SHOW(messages[INIT](session, &(CK_MECHANISM){CKM_AES_GCM, NULL, 0}, key));
  SHOW(messages[ENCRYPT](session, gcm, sizeof gcm, data, 4UL, data, 11UL, output, &size));
  SHOW(messages[FINAL](session));
  printf("%lu bytes\n", size);
  SHOW(messages[SIGN_NEXT](session, NULL, 0UL, data, 16UL, output, &size));
}

enum { LISTS = 6 };
static CK_FUNCTION_LIST *lists[LISTS];
static CK_SESSION_HANDLE sessions[LISTS];

static void show_sessions(void) {
  printf("sessions:");
  for (int i = 0; i < LISTS; i++) {
    CK_SESSION_INFO info;
    if (lists[i]->C_GetSessionInfo(sessions[i], &info) == CKR_OK) printf(" %lu", info.state);
    else printf(" gone");
  }
  printf("\n");
}

/* Each list of p11-kit's proxy is initialized by itself, and gives out the same session handles. */
static void use_lists(const char *path) {
  for (int i = 0; i < LISTS; i++) {
    if (i > 0) {
      p11 = load(path, 0);
      session = 0;
      initialize();
      CHECK(CKR_OK, log_in() || generate(0, "session"));
    }
    lists[i] = p11;
    sessions[i] = session;
  }
  SHOW(encrypt_in_parts());
  show_sessions();
  SHOW(lists[1]->C_CloseAllSessions(slot));
  SHOW(lists[2]->C_Finalize(NULL));
  SHOW(lists[2]->C_Finalize(NULL));
  SHOW(lists[3]->C_Initialize(NULL));
  SHOW(lists[3]->C_Finalize(NULL));
  SHOW(lists[3]->C_CloseSession(~0UL));
  show_sessions();
  SHOW(encrypt_in_parts());
  SHOW(session);
}

int main(int count, char **arguments) {
  const char *mode = arguments[1], *path = arguments[count - 1];
  if (getenv("PORTABLE_PIN") != NULL) pin = getenv("PORTABLE_PIN");
  p11 = load(path, RTLD_GLOBAL);
  initialize();
  if (strstr("careful forgetful naive", mode) != NULL) {
    work(mode);
  } else {
    CHECK(CKR_OK, log_in() || generate(0, "session"));
    if (strcmp(mode, "operations") == 0) repeat_operations();
    if (strcmp(mode, "interfaces") == 0) use_interfaces(path);
    if (strcmp(mode, "lists") == 0) use_lists(path);
    if (strcmp(mode, "twice") == 0) {
      SHOW(encrypt_in_parts());
      SHOW(encrypt_in_parts());
    }
  }
  return p11->C_Finalize(NULL) != CKR_OK;
}
