#define _GNU_SOURCE
#include "caller.h"
#include <dlfcn.h>
#include <string.h>
#ifdef __GLIBC__
#include <execinfo.h>
#include <link.h>
#endif

static bool is_in_sunpkcs11(const void *address) {
  Dl_info library;
  if (dladdr(address, &library) == 0 || library.dli_fname == NULL) return false;
  return strstr(library.dli_fname, "/libj2pkcs11.") != NULL;
}

#ifdef __GLIBC__
/* enough for the module's own frames, and for those of a few proxies */
#define FRAMES_MAX 48

/* Other programs are spared the walk, which is slow and takes a lock that `fork` does not reset. */
static bool has_jvm;

static int is_jvm(struct dl_phdr_info *library, [[maybe_unused]] size_t size,
                  [[maybe_unused]] void *data) {
  return library->dlpi_name != NULL && strstr(library->dlpi_name, "/libjvm.") != NULL;
}

__attribute__((constructor)) static void find_jvm(void) { has_jvm = dl_iterate_phdr(is_jvm, NULL); }

/* The walk ends at the first frame of Java code, so it sees only the current native call. */
static bool has_sunpkcs11_frame(void) {
  void *frames[FRAMES_MAX];
  for (int left = backtrace(frames, FRAMES_MAX); left > 0; left--) {
    if (is_in_sunpkcs11(frames[left - 1])) return true;
  }
  return false;
}

bool is_called_by_sunpkcs11(const void *caller) {
  return has_jvm && (is_in_sunpkcs11(caller) || has_sunpkcs11_frame());
}
#else
bool is_called_by_sunpkcs11(const void *caller) { return is_in_sunpkcs11(caller); }
#endif
