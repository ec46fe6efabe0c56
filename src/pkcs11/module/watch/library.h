/* The real SoftHSM2, loaded into the program's own process. */
#ifndef LIBRARY_H
#define LIBRARY_H
#include "tables.h"

#define EXPORTED __attribute__((visibility("default")))

/* Every parameter of PKCS #11 fits in a word, and no function has more than eight. */
#define WORDS_MAX 8
typedef CK_RV (*any_function)(CK_ULONG, CK_ULONG, CK_ULONG, CK_ULONG, CK_ULONG, CK_ULONG, CK_ULONG,
                              CK_ULONG);

/* SoftHSM2's functions. They are NULL if it could not be loaded. */
extern CK_FUNCTION_LIST real;

/* The switch's library replaces the audit library's, which may be another build. */
void library_load(const char *path);

/* Prints why SoftHSM2 could not be loaded. */
void library_report(void);

/* Brackets each of the program's calls. */
void library_enter(void);
void library_leave(void);

/*
 * Waits until no call is inside SoftHSM2, and keeps new ones out. SoftHSM2 frees sessions and
 * objects even while another thread uses them.
 */
void library_lock(void);
void library_unlock(void);

#endif
