/*
 * An application written for AWS's library, using its structs, constants and defaults. Exits with 0
 * if all checks pass.
 * Usage: cloudhsm MODULE PIN
 */
#include "driver.h"

#define COUNT(array) (sizeof(array) / sizeof *(array))
#define VENDOR 0x80000000UL

static CK_FUNCTION_LIST *p11;
static CK_SESSION_HANDLE session;
static CK_BBOOL yes = 1, no = 0;
static CK_ULONG bytes = 32;
static CK_ATTRIBUTE aes_key[] = {
    {0, &(CK_ULONG){4}, sizeof(CK_ULONG)},
    {0x100, &(CK_ULONG){0x1f}, sizeof(CK_ULONG)},
    {0x104, &yes, 1},
    {0x105, &yes, 1},
    {0x161, &bytes, sizeof bytes},
};

/* An AES key with these attributes and no others. */
static CK_OBJECT_HANDLE generate(CK_ATTRIBUTE *template, CK_ULONG count) {
  CK_MECHANISM mechanism = {0x1080, NULL, 0};
  CK_OBJECT_HANDLE key = 0;
  CHECK(CKR_OK, p11->C_GenerateKey(session, &mechanism, template, count, &key));
  return key;
}

/*
 * The HSM generates the initialization vector and writes it over the zeros that the application
 * passed.
 */
static void seal(CK_OBJECT_HANDLE key) {
  CK_BYTE iv[12] = {0}, sealed[48], opened[32], text[32] = "sealed by an HSM";
  CK_ULONG sealed_length = 0, opened_length = sizeof opened;
  CK_GCM_PARAMS gcm = {iv, sizeof iv, 0, text, 5, 128};
  CK_MECHANISM mechanism = {0x1087, &gcm, sizeof gcm};
  CHECK(CKR_OK, p11->C_EncryptInit(session, &mechanism, key));
  CHECK(CKR_OK, p11->C_Encrypt(session, text, sizeof text, NULL, &sealed_length));
  CHECK(sizeof sealed, sealed_length);
  CHECK(CKR_OK, p11->C_Encrypt(session, text, sizeof text, sealed, &sealed_length));
  CHECK(1, memcmp(iv, (CK_BYTE[12]){0}, sizeof iv) != 0);
  CHECK(CKR_OK, p11->C_DecryptInit(session, &mechanism, key));
  CHECK(CKR_OK, p11->C_Decrypt(session, sealed, sealed_length, opened, &opened_length));
  CHECK(0, (CK_ULONG)memcmp(text, opened, sizeof text));
}

static void derive(CK_OBJECT_HANDLE base, CK_MECHANISM mechanism) {
  CK_OBJECT_HANDLE key = 0;
  CHECK(CKR_OK, p11->C_DeriveKey(session, &mechanism, base, aes_key, COUNT(aes_key), &key));
  seal(key);
}

/* Passes the derivation inputs by name, and then in an order that the application chooses. */
static void derive_by_counter(void) {
  CK_ATTRIBUTE template[] = {{0x161, &bytes, sizeof bytes}, {0x10c, &yes, 1}};
  CK_OBJECT_HANDLE base = generate(template, 2);
  CK_BYTE text[] = {1, 2, 3};
  CLOUDHSM_COUNTER_FORMAT counter = {32};
  CLOUDHSM_DKM_LENGTH_FORMAT length = {1, 32};
  CK_PRF_DATA_PARAM named[] = {
      {4, &counter, sizeof counter}, {7, &length, sizeof length}, {5, text, 3}, {6, text, 2}};
  CK_PRF_DATA_PARAM ordered[] = {
      {8, text, 3}, {4, &counter, sizeof counter}, {8, text, 2}, {7, &length, sizeof length}};
  CLOUDHSM_KDF_PARAMS by_hmac = {0x271, 4, named}, by_cmac = {0x108a, 4, ordered};
  derive(base, (CK_MECHANISM){VENDOR | 1, &by_hmac, sizeof by_hmac});
  derive(base, (CK_MECHANISM){VENDOR | 1, &by_cmac, sizeof by_cmac});
}

static void derive_by_agreement(void) {
  CK_BYTE curve[] = {6, 8, 0x2a, 0x86, 0x48, 0xce, 0x3d, 3, 1, 7}, point[67];
  CK_ATTRIBUTE open_template = {0x180, curve, sizeof curve}, secret_template = {0x10c, &yes, 1};
  CK_MECHANISM mechanism = {CKM_EC_KEY_PAIR_GEN, NULL, 0};
  CK_OBJECT_HANDLE open, secret;
  CHECK(CKR_OK, p11->C_GenerateKeyPair(session, &mechanism, &open_template, 1, &secret_template, 1,
                                       &open, &secret));
  CK_ATTRIBUTE wanted = {0x181, point, sizeof point};
  CHECK(CKR_OK, p11->C_GetAttributeValue(session, open, &wanted, 1));
  CK_ECDH1_DERIVE_PARAMS ecdh = {VENDOR | 6, 0, NULL, 65, point + 2};
  derive(secret, (CK_MECHANISM){0x1050, &ecdh, sizeof ecdh});
}

/* Keys are extractable unless their template says otherwise. */
static void wrap(void) {
  CK_MECHANISM_TYPE all[] = {VENDOR | 0x2109, VENDOR | 0x210a, VENDOR | 0x216f};
  CK_ATTRIBUTE may_leave = {0x162, &yes, 1}, length = {0x161, &bytes, sizeof bytes};
  CK_ATTRIBUTE template[] = {
      length, {0x106, &yes, 1}, {0x107, &yes, 1}, {0x40000212, &may_leave, sizeof may_leave}};
  CK_OBJECT_HANDLE wrapping = generate(template, COUNT(template)), key = generate(&length, 1);
  for (size_t i = 0; i < COUNT(all); i++) {
    CK_MECHANISM mechanism = {all[i], NULL, 0};
    CK_BYTE wrapped[64];
    CK_ULONG size = 0;
    CHECK(CKR_OK, p11->C_WrapKey(session, &mechanism, wrapping, key, NULL, &size));
    CHECK(CKR_OK, p11->C_WrapKey(session, &mechanism, wrapping, key, wrapped, &size));
    CK_ATTRIBUTE into[] = {aes_key[0], aes_key[1], {0x162, &no, 1}};
    CK_OBJECT_HANDLE back;
    CHECK(CKR_OK, p11->C_UnwrapKey(session, &mechanism, wrapping, wrapped, size, into, 2, &back));
    /* CKR_TEMPLATE_INCONSISTENT */
    CHECK(0xd1, p11->C_UnwrapKey(session, &mechanism, wrapping, wrapped, size, into, 3, &back));
  }
}

/* In AWS's library, triple DES has neither a length attribute nor a MAC. */
static void encrypt_by_three_keys(void) {
  CK_ATTRIBUTE template[] = {{1, &no, 1}, {0x162, &yes, 1}, {0x104, &yes, 1}, {0x105, &yes, 1}};
  CK_MECHANISM generate = {0x131, NULL, 0}, ecb = {0x132, NULL, 0}, mac = {0x138, NULL, 0};
  CK_BYTE text[32] = "four blocks of eight bytes", made[32], back[32];
  CK_ULONG size = 0;
  CK_OBJECT_HANDLE key;
  CHECK(CKR_OK, p11->C_GenerateKey(session, &generate, template, COUNT(template), &key));
  CHECK(CKR_OK, p11->C_EncryptInit(session, &ecb, key));
  CHECK(CKR_OK, p11->C_Encrypt(session, text, sizeof text, NULL, &size));
  CHECK(CKR_OK, p11->C_Encrypt(session, text, sizeof text, made, &size));
  CHECK(CKR_OK, p11->C_DecryptInit(session, &ecb, key));
  CHECK(CKR_OK, p11->C_Decrypt(session, made, sizeof made, back, &size));
  CHECK(0, (CK_ULONG)memcmp(text, back, sizeof text));
  CHECK(CKR_MECHANISM_INVALID, p11->C_SignInit(session, &mac, key));
}

/* Without a buffer for handles, a search returns the number of matches and stays active. */
static void search(void) {
  CK_ATTRIBUTE template[] = {{3, "twice", 5}, {0x161, &bytes, sizeof bytes}};
  CK_OBJECT_HANDLE found[3], first = generate(template, 2), second = generate(template, 2);
  CK_ULONG count = 0;
  CHECK(CKR_OK, p11->C_FindObjectsInit(session, template, 1));
  CHECK(CKR_OK, p11->C_FindObjects(session, NULL, 1, &count));
  CHECK(1, count);
  CHECK(CKR_OK, p11->C_FindObjects(session, NULL, 3, &count));
  CHECK(2, count);
  CHECK(CKR_OK, p11->C_FindObjects(session, found, 0, &count));
  CHECK(0, count);
  CHECK(CKR_OK, p11->C_FindObjects(session, found, 3, &count));
  CHECK(2, count);
  CHECK(first + second, found[0] + found[1]);
  CHECK(CKR_OK, p11->C_FindObjectsFinal(session));
}

int main(int count, char **words) {
  if (count < 3) return 2;
  p11 = load(words[1], 0);
  CHECK(CKR_OK, p11->C_Initialize(NULL));
  session = open_session(p11, first_slot(p11));
  CHECK(CKR_OK, login(p11, session, words[2]));
  seal(generate(aes_key, COUNT(aes_key)));
  derive_by_counter();
  derive_by_agreement();
  wrap();
  encrypt_by_three_keys();
  search();
  CHECK(CKR_OK, p11->C_Finalize(NULL));
  return 0;
}
