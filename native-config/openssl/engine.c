/* The entry points of the engine "cloudhsm". Some distributions build OpenSSL without engines. */
#define _GNU_SOURCE
#include <openssl/opensslconf.h>
#if !defined OPENSSL_NO_ENGINE && __has_include(<openssl/engine.h>)
#include <errno.h>
#include <openssl/engine.h>
#include <pthread.h>
#include <string.h>
#include "cluster.h"
#include "errors.h"
#include "methods.h"

static RSA_METHOD *rsa;
static EC_KEY_METHOD *ec;

static void create_methods(void) {
  static const struct abilities abilities = {
      .curves = {NID_X9_62_prime256v1, NID_secp384r1, NID_secp256k1},
      .curve_names = "P-256, P-384 or secp256k1",
      .generates_rsa_keys = true,
  };
  rsa = RSA_meth_dup(RSA_PKCS1_OpenSSL());
  ec = EC_KEY_METHOD_new(EC_KEY_OpenSSL());
  if (rsa != NULL && ec != NULL) methods_redirect(rsa, ec, &abilities);
}

static int refuse_generation(RSA *key, int bits, int primes, BIGNUM *exponent, BN_GENCB *progress) {
  (void)key, (void)bits, (void)primes, (void)exponent, (void)progress;
  return FAIL(OPERATION_FAILED,
              "the engine could not start, so the key would not be in the HSM; "
              "openssl engine -t -tt cloudhsm shows why");
}

/*
 * The openssl command carries on without an engine that fails, and would pass off a software key as
 * one in the HSM. Other programs see the failure, and may choose to use software.
 */
static int start(ENGINE *engine) {
  (void)engine;
  if (cluster_connect("dyn")) return 1;
  if (strncmp(program_invocation_short_name, "openssl", strlen("openssl")) == 0) {
    RSA_meth_set_multi_prime_keygen((RSA_METHOD *)RSA_PKCS1_OpenSSL(), refuse_generation);
  }
  return 0;
}

static int bind(ENGINE *engine, const char *id) {
  (void)id;
  static pthread_once_t once = PTHREAD_ONCE_INIT;
  pthread_once(&once, create_methods);
  return rsa != NULL && ec != NULL && ENGINE_set_id(engine, "cloudhsm") &&
         ENGINE_set_name(engine, "CloudHSM OpenSSL Engine") &&
         ENGINE_set_init_function(engine, start) && ENGINE_set_RSA(engine, rsa) &&
         ENGINE_set_EC(engine, ec);
}

#pragma GCC visibility push(default)
IMPLEMENT_DYNAMIC_CHECK_FN()
IMPLEMENT_DYNAMIC_BIND_FN(bind)
#pragma GCC visibility pop
#endif
