/*
 * Passes each kind of parameter once, and prints the initialization vector that an HSM chose.
 * Usage: parameters MODULE
 */
#include "driver.h"

static CK_FUNCTION_LIST *p11;
static CK_SESSION_HANDLE session;
static CK_BYTE one[] = {1}, two[] = {2, 2}, three[] = {3, 3, 3}, block[16] = {9};

static CK_RV pass(CK_MECHANISM_TYPE type, void *parameter, CK_ULONG length) {
  CK_MECHANISM mechanism = {type, parameter, length};
  return p11->C_SignInit(session, &mechanism, 1);
}

#define PASS(type, parameter) CHECK(CKR_OK, pass(type, &parameter, sizeof parameter))

static void pass_stock(void) {
  CK_RSA_PKCS_PSS_PARAMS pss = {0x250, 2, 32};
  CK_RSA_PKCS_OAEP_PARAMS oaep = {0x250, 2, 1, two, 2};
  CK_ECDH1_DERIVE_PARAMS ecdh = {1, 0, NULL, 3, three};
  CK_AES_CTR_PARAMS ctr = {32, {9}};
  CK_GCM_PARAMS gcm = {three, 3, 24, two, 2, 128};
  CK_GCM_PARAMS_WITHOUT_BITS short_gcm = {three, 3, NULL, 0, 96};
  CK_MAC_LENGTH length = {8};
  PASS(0xd, pss);
  PASS(0x9, oaep);
  PASS(0x1050, ecdh);
  PASS(0x1082, block);
  PASS(0x1086, ctr);
  PASS(0x1087, gcm);
  PASS(0x1087, short_gcm);
  PASS(0x252, length);
  PASS(0x2109, three);
  CHECK(CKR_OK, pass(0x1, NULL, 0));
}

static void pass_own(void) {
  CK_RSA_PKCS_OAEP_PARAMS oaep = {0x220, 1, 0, NULL, 0};
  CK_RSA_AES_KEY_WRAP_PARAMS rsa_aes = {256, &oaep};
  CK_EDDSA_PARAMS eddsa = {1, 2, two};
  CK_SP800_108_COUNTER_FORMAT counter = {0, 32};
  CK_SP800_108_DKM_LENGTH_FORMAT all = {2, 1, 16};
  CK_PRF_DATA_PARAM inputs[] = {{1, &counter, sizeof counter}, {4, two, 2}, {3, &all, sizeof all}};
  CK_SP800_108_KDF_PARAMS kdf = {0x251, 3, inputs, 0, NULL};
  CLOUDHSM_COUNTER_FORMAT own_counter = {8};
  CLOUDHSM_DKM_LENGTH_FORMAT own_all = {1, 64};
  CK_PRF_DATA_PARAM own_inputs[] = {{7, &own_all, sizeof own_all},
                                    {6, two, 2},
                                    {4, &own_counter, sizeof own_counter},
                                    {5, one, 1}};
  CLOUDHSM_KDF_PARAMS own_kdf = {0x251, 4, own_inputs};
  /* inputs in an order that the application chooses, once for each set of type numbers */
  CK_ULONG types[][3] = {{4, 7, 8}, {1, 2, 3}};
  CK_HKDF_PARAMS hkdf = {1, 0, 0x250, 2, two, 2, 7, NULL, 0};
  PASS(0x1054, rsa_aes);
  PASS(0x1057, eddsa);
  PASS(0x3ac, kdf);
  PASS(0x80000001, own_kdf);
  for (int i = 0; i < 2; i++) {
    CK_PRF_DATA_PARAM ordered[] = {{types[i][2], block, sizeof block},
                                   {types[i][0], &own_counter, sizeof own_counter},
                                   {types[i][2], two, 2},
                                   {types[i][1], &own_all, sizeof own_all}};
    CLOUDHSM_KDF_PARAMS ordered_kdf = {0x108a, 4, ordered};
    PASS(0x80000001, ordered_kdf);
  }
  PASS(0x402a, hkdf);
  CK_SIGN_ADDITIONAL_CONTEXT context = {2, two, 2};
  CK_HASH_SIGN_ADDITIONAL_CONTEXT hashed = {0, NULL, 0, 0x250};
  PASS(0x1d, context);
  PASS(0x1f, hashed);
  /* the module itself refuses invalid parameters */
  CHECK(CKR_MECHANISM_PARAM_INVALID, pass(0x1d, &context, sizeof context - 1));
  CHECK(CKR_MECHANISM_PARAM_INVALID, pass(0x402a, &hkdf, sizeof hkdf - 1));
  all.dkmLengthMethod = 3;
  CHECK(CKR_MECHANISM_PARAM_INVALID, pass(0x3ac, &kdf, sizeof kdf));
  /* CloudHSM's structs do not take the type numbers of PKCS #11 */
  CK_PRF_DATA_PARAM standard[] = {
      {1, &own_counter, sizeof own_counter}, {4, two, 2}, {3, &own_all, sizeof own_all}};
  CLOUDHSM_KDF_PARAMS standard_kdf = {0x108a, 3, standard};
  CHECK(CKR_MECHANISM_PARAM_INVALID, pass(0x80000001, &standard_kdf, sizeof standard_kdf));
  own_inputs[3].type = 6;
  CHECK(CKR_MECHANISM_PARAM_INVALID, pass(0x80000001, &own_kdf, sizeof own_kdf));
  kdf = (CK_SP800_108_KDF_PARAMS){0x251, 1, inputs, 1, NULL};
  CHECK(CKR_MECHANISM_PARAM_INVALID, pass(0x3ac, &kdf, sizeof kdf));
}

int main(int count, char **words) {
  if (count < 2) return 2;
  p11 = load(words[1], 0);
  CHECK(CKR_OK, p11->C_Initialize(NULL));
  session = open_session(p11, 1);
  pass_stock();
  pass_own();
  CK_BYTE iv[12] = {0};
  CK_GCM_PARAMS gcm = {iv, sizeof iv, 96, NULL, 0, 128};
  CK_MECHANISM mechanism = {0x1087, &gcm, sizeof gcm};
  CHECK(CKR_OK, p11->C_EncryptInit(session, &mechanism, 1));
  for (int i = 0; i < 12; i++) printf("%02x", iv[i]);
  return 0;
}
