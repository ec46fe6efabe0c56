/* Who the application is, for the daemon's trace. */
#ifndef PROGRAM_H
#define PROGRAM_H
#include <stddef.h>

#define PROGRAM_MAX 96

/* Writes "PID NAME", and returns its length. */
size_t describe_program(char text[PROGRAM_MAX]);

#endif
