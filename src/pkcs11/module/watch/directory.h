/* The program's token directory, examined with the program's own rights. */
#ifndef DIRECTORY_H
#define DIRECTORY_H
#include "bytes.h"

/* Writes the directory that SoftHSM2's configuration names, and what is wrong with it. */
void directory_put(struct buffer *to);

#endif
