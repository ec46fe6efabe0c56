/*
 * The entry point of the provider "cloudhsm". It offers no algorithms of its own. Instead it
 * changes the methods that OpenSSL's default provider uses for the private-key step.
 */
#include <openssl/core_dispatch.h>
#include <openssl/core_names.h>
#include <openssl/obj_mac.h>
#include <openssl/params.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include "cluster.h"
#include "methods.h"

#if OPENSSL_VERSION_MAJOR != 3
#error "OpenSSL 3 is needed"
#endif

#define QUOTE(text) #text
#define VERSION(major, minor) QUOTE(major) "." QUOTE(minor) ".0"

static EC_KEY_METHOD *ec;

/*
 * The RSA method is changed in place, which OpenSSL 3 keeps writable. With another default method,
 * every RSA key would count as foreign, and EVP_PKEY_dup would fail even for ordinary keys.
 */
static void replace_methods(void) {
  static const struct abilities abilities = {
      .curves = {NID_X9_62_prime256v1, NID_secp384r1, NID_secp521r1},
      .curve_names = "P-256, P-384 or P-521",
      .decrypts = true,
  };
  ec = EC_KEY_METHOD_new(EC_KEY_OpenSSL());
  if (ec == NULL) return;
  methods_redirect((RSA_METHOD *)RSA_PKCS1_OpenSSL(), ec, &abilities);
  EC_KEY_set_default_method(ec);
}

static bool set_text(OSSL_PARAM *all, const char *name, const char *text) {
  OSSL_PARAM *wanted = OSSL_PARAM_locate(all, name);
  return wanted == NULL || OSSL_PARAM_set_utf8_ptr(wanted, text);
}

static int describe(void *context, OSSL_PARAM all[]) {
  (void)context;
  OSSL_PARAM *status = OSSL_PARAM_locate(all, OSSL_PROV_PARAM_STATUS);
  return set_text(all, OSSL_PROV_PARAM_NAME, "AWS CloudHSM OpenSSL Provider") &&
         set_text(all, OSSL_PROV_PARAM_VERSION, VERSION(VERSION_MAJOR, VERSION_MINOR)) &&
         set_text(all, OSSL_PROV_PARAM_BUILDINFO, "Keyspan") &&
         (status == NULL || OSSL_PARAM_set_int(status, 1));
}

static const OSSL_ALGORITHM *list_algorithms(void *context, int operation, int *is_uncacheable) {
  (void)context, (void)operation;
  *is_uncacheable = 0;
  return NULL;
}

/* Another OpenSSL would never call the methods that we change, nor read our error queue. */
static bool is_loaded_by_openssl_3(const OSSL_CORE_HANDLE *core, const OSSL_DISPATCH *in) {
  char *version = NULL;
  OSSL_PARAM wanted[] = {OSSL_PARAM_utf8_ptr(OSSL_PROV_PARAM_CORE_VERSION, &version, 0),
                         OSSL_PARAM_END};
  for (; in->function_id != 0; in++) {
    if (in->function_id == OSSL_FUNC_CORE_GET_PARAMS) OSSL_FUNC_core_get_params(in)(core, wanted);
  }
  if (version == NULL || strncmp(version, "3.", 2) == 0) return true;
  fprintf(stderr, "Keyspan's provider cloudhsm needs OpenSSL 3, but this is %s.\n", version);
  return false;
}

__attribute__((visibility("default"))) int OSSL_provider_init(const OSSL_CORE_HANDLE *core,
                                                              const OSSL_DISPATCH *in,
                                                              const OSSL_DISPATCH **out,
                                                              void **context) {
  if (!is_loaded_by_openssl_3(core, in)) return 0;
  static const OSSL_DISPATCH functions[] = {
      {OSSL_FUNC_PROVIDER_GET_PARAMS, (void (*)(void))describe},
      {OSSL_FUNC_PROVIDER_QUERY_OPERATION, (void (*)(void))list_algorithms},
      {0, NULL},
  };
  static pthread_once_t once = PTHREAD_ONCE_INIT;
  if (!cluster_connect("openssl-provider")) return 0;
  pthread_once(&once, replace_methods);
  *out = functions;
  *context = (void *)core;
  return ec != NULL;
}
