/* Which library has called the module. */
#ifndef CALLER_H
#define CALLER_H
#include <stdbool.h>

/* The address that the current function returns to. Use it in the function that a program calls. */
#define CALLER __builtin_return_address(0)

/*
 * Whether the current call comes from the native part of Java's SunPKCS11, which passes a copy of
 * each parameter and discards what the module writes into it. With glibc, other modules may lie in
 * between.
 */
bool is_called_by_sunpkcs11(const void *caller);

#endif
