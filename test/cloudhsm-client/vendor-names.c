/* Uses each kind of definition in the installed header. Arguments: the library and the PIN. */
#include <dlfcn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <cloudhsm_pkcs11_vendor_defs.h>

#define OK(call) check(call, __LINE__)
#define FIELD(type, value) {type, &value, sizeof value}

static CK_FUNCTION_LIST *p11;
static CK_SESSION_HANDLE session;
static CK_BBOOL yes = CK_TRUE;
static CK_ULONG length = 32, secret_key = CKO_SECRET_KEY, aes = CKK_AES;

static void check(CK_RV rv, int line) {
  if (rv == CKR_OK) return;
  fprintf(stderr, "line %d: 0x%lx\n", line, rv);
  exit(1);
}

static void derive(CK_MECHANISM mechanism, CK_OBJECT_HANDLE base) {
  CK_ATTRIBUTE key[] = {FIELD(CKA_CLASS, secret_key), FIELD(CKA_KEY_TYPE, aes),
                        FIELD(CKA_VALUE_LEN, length)};
  CK_OBJECT_HANDLE derived;
  OK(p11->C_DeriveKey(session, &mechanism, base, key, 3, &derived));
}

static void derive_in_counter_mode(void) {
  CK_ATTRIBUTE key[] = {FIELD(CKA_VALUE_LEN, length), FIELD(CKA_DERIVE, yes)};
  CK_OBJECT_HANDLE base;
  OK(p11->C_GenerateKey(session, &(CK_MECHANISM){CKM_AES_KEY_GEN, NULL, 0}, key, 2, &base));
  CK_SP800_108_COUNTER_FORMAT counter = {.ulWidthInBits = 32};
  CK_SP800_108_DKM_LENGTH_FORMAT dkm = {SP800_108_DKM_LENGTH_SUM_OF_KEYS, 32};
  CK_PRF_DATA_PARAM labelled[] = {
      FIELD(SP800_108_COUNTER_FORMAT, counter), FIELD(SP800_108_DKM_FORMAT, dkm),
      FIELD(SP800_108_PRF_LABEL, "label"), FIELD(SP800_108_PRF_CONTEXT, "context")};
  CK_PRF_DATA_PARAM ordered[] = {FIELD(CK_SP800_108_BYTE_ARRAY, "before"),
                                 FIELD(CK_SP800_108_ITERATION_VARIABLE, counter),
                                 FIELD(CK_SP800_108_DKM_LENGTH, dkm)};
  CK_SP800_108_KDF_PARAMS hmac = {.prftype = CKM_SHA256_HMAC, 4, labelled};
  CK_SP800_108_KDF_PARAMS cmac = {.prftype = CKM_AES_CMAC, 3, ordered};
  derive((CK_MECHANISM)FIELD(CKM_SP800_108_COUNTER_KDF, hmac), base);
  derive((CK_MECHANISM)FIELD(CKM_CLOUDHSM_SP800_108_COUNTER_KDF, cmac), base);
}

static void derive_with_ecdh(void) {
  CK_BYTE p256[] = {6, 8, 0x2a, 0x86, 0x48, 0xce, 0x3d, 3, 1, 7}, point[67];
  CK_ATTRIBUTE curve = FIELD(CKA_EC_PARAMS, p256), use = FIELD(CKA_DERIVE, yes);
  CK_MECHANISM generation = {CKM_EC_KEY_PAIR_GEN, NULL, 0};
  CK_OBJECT_HANDLE public, private;
  OK(p11->C_GenerateKeyPair(session, &generation, &curve, 1, &use, 1, &public, &private));
  OK(p11->C_GetAttributeValue(session, public, &(CK_ATTRIBUTE)FIELD(CKA_EC_POINT, point), 1));
  CK_ECDH1_DERIVE_PARAMS ecdh = {CKD_CLOUDHSM_X963_SHA256_KDF, 0, NULL, sizeof point, point};
  derive((CK_MECHANISM)FIELD(CKM_ECDH1_DERIVE, ecdh), private);
}

static void sign_with_ed25519ph(void) {
  CK_BYTE ed25519[] = {6, 3, 0x2b, 0x65, 0x70}, data[] = "data", signature[64];
  CK_ATTRIBUTE curve = FIELD(CKA_EC_PARAMS, ed25519), use = FIELD(CKA_SIGN, yes);
  CK_MECHANISM generation = {CKM_EC_KEY_PAIR_GEN, NULL, 0};
  CK_OBJECT_HANDLE public, private;
  OK(p11->C_GenerateKeyPair(session, &generation, &curve, 1, &use, 1, &public, &private));
  CK_EDDSA_PARAMS prehashed = {.phFlag = CK_TRUE, .ulContextDataLen = 0, .pContextData = NULL};
  OK(p11->C_SignInit(session, &(CK_MECHANISM)FIELD(CKM_CLOUDHSM_EDDSA, prehashed), private));
  OK(p11->C_SignUpdate(session, data, sizeof data));
  OK(p11->C_SignFinal(session, signature, &(CK_ULONG){sizeof signature}));
}

int main(int count, char **words) {
  if (count != 3) return 2;
  CK_C_GetFunctionList get_list;
  *(void **)&get_list = dlsym(dlopen(words[1], RTLD_NOW), "C_GetFunctionList");
  OK(get_list(&p11));
  OK(p11->C_Initialize(NULL));
  CK_SLOT_ID slot;
  OK(p11->C_GetSlotList(CK_TRUE, &slot, &(CK_ULONG){1}));
  OK(p11->C_OpenSession(slot, CKF_SERIAL_SESSION | CKF_RW_SESSION, NULL, NULL, &session));
  OK(p11->C_Login(session, CKU_USER, (CK_UTF8CHAR *)words[2], strlen(words[2])));
  derive_in_counter_mode();
  derive_with_ecdh();
  sign_with_ed25519ph();
  OK(p11->C_Finalize(NULL));
  return 0;
}
