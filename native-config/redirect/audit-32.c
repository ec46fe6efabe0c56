/*
 * What LD_AUDIT names for a 32-bit program, whose loader would warn about the 64-bit library. It
 * includes no header, so any compiler for x86-64 can build it.
 */

/* The loader silently drops a library that returns 0. */
__attribute__((visibility("default"))) unsigned la_version(unsigned version) {
  (void)version;
  return 0;
}
