/*
 * signer engine|provider KEY: loads the key as C programs do, and signs from several threads and a
 * forked child. Each line on standard input starts another round.
 */
#define OPENSSL_SUPPRESS_DEPRECATED
#include <openssl/engine.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/provider.h>
#include <pthread.h>
#include <stdbool.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#define THREADS 4
#define CHECK(condition) ((condition) ? (void)0 : fail(#condition))

static EVP_PKEY *key;

static void fail(const char *condition) {
  fprintf(stderr, "failed: %s\n", condition);
  ERR_print_errors_fp(stderr);
  _exit(1);
}

static void *sign_and_verify(void *unused) {
  for (unsigned char data = 0; data < 10; data++) {
    unsigned char signature[512];
    size_t length = sizeof signature;
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    CHECK(EVP_DigestSignInit(context, NULL, EVP_sha256(), NULL, key) == 1);
    CHECK(EVP_DigestSign(context, signature, &length, &data, 1) == 1);
    CHECK(EVP_DigestVerifyInit(context, NULL, EVP_sha256(), NULL, key) == 1);
    CHECK(EVP_DigestVerify(context, signature, length, &data, 1) == 1);
    EVP_MD_CTX_free(context);
  }
  return unused;
}

static void sign_with_old_api(void) {
  unsigned char digest[32] = {1}, signature[512];
  unsigned length;
  if (EVP_PKEY_is_a(key, "EC")) {
    EC_KEY *ec = EVP_PKEY_get1_EC_KEY(key);
    CHECK(ec != NULL && ECDSA_sign(0, digest, sizeof digest, signature, &length, ec));
    CHECK(ECDSA_verify(0, digest, sizeof digest, signature, length, ec) == 1);
  } else {
    RSA *rsa = EVP_PKEY_get1_RSA(key);
    CHECK(rsa != NULL && RSA_sign(NID_sha256, digest, sizeof digest, signature, &length, rsa));
    CHECK(RSA_verify(NID_sha256, digest, sizeof digest, signature, length, rsa) == 1);
  }
}

static void run_round(void) {
  pthread_t threads[THREADS];
  /* first, because a child would never get a lock of OpenSSL's that another thread was holding */
  if (fork() == 0) {
    sign_and_verify(NULL);
    _exit(0);
  }
  for (int at = 0; at < THREADS; at++) pthread_create(&threads[at], NULL, sign_and_verify, NULL);
  int status;
  CHECK(wait(&status) > 0 && status == 0);
  for (int at = 0; at < THREADS; at++) pthread_join(threads[at], NULL);
}

int main(int count, char **words) {
  CHECK(count == 3);
  bool is_engine = strcmp(words[1], "engine") == 0;
  if (is_engine) {
    ENGINE *engine = ENGINE_by_id("cloudhsm");
    CHECK(engine != NULL && ENGINE_set_default(engine, ENGINE_METHOD_ALL));
  } else {
    CHECK(OSSL_PROVIDER_load(NULL, "default") && OSSL_PROVIDER_load(NULL, "cloudhsm"));
  }
  CHECK((key = PEM_read_PrivateKey(fopen(words[2], "r"), NULL, NULL, NULL)) != NULL);
  /* OpenSSL copies no RSA key of any engine */
  if (!is_engine) CHECK((key = EVP_PKEY_dup(key)) != NULL);
  sign_with_old_api();
  for (char line[8]; fgets(line, sizeof line, stdin) != NULL;) {
    run_round();
    puts("signed");
    fflush(stdout);
  }
  return 0;
}
