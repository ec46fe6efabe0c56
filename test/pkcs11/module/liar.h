/*
 * A fake daemon for fuzzing: it replies to each call in the expected format, but with random values
 * and bytes.
 */
#ifndef LIAR_H
#define LIAR_H
#include <stdint.h>

/* A pseudo-random number generator. The same seed gives the same sequence. */
struct dice {
  uint64_t state;
};

uint32_t roll(struct dice *dice, uint32_t below);

/* How many calls were answered. */
extern _Atomic unsigned long answers;
/* How many of those calls came over a direct HSM connection. */
extern _Atomic unsigned long direct_answers;

/* Listens at `path` and replies from a separate thread. */
void start_liar(const char *path, uint64_t seed);

#endif
