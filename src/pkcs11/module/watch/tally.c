#include "tally.h"
#include <stdatomic.h>
#include "control.h"
#include "link.h"

static atomic_ulong struck_session;
/* this process's calls since the failure; counted only as far as `is_sample` needs */
static atomic_uint later_calls[WATCH_CALL_IDS][WATCH_TALLIES];

static bool is_struck(unsigned role) { return role >> ROLE_TALLY_SHIFT >= TALLY_STRUCK_PROCESS; }

static unsigned find_tally(const struct watched_call *call, unsigned role) {
  if (!is_struck(role)) return role >> ROLE_TALLY_SHIFT;
  bool is_in_session = CALL_FORMATS[call->id].in_session && call->words[0] == struck_session;
  return is_in_session ? TALLY_STRUCK_SESSION : TALLY_STRUCK_PROCESS;
}

void tally_note_role(const struct watched_call *call, unsigned role) {
  if (role >> ROLE_TALLY_SHIFT == TALLY_STRUCK_SESSION) struck_session = call->words[0];
  /* handles then begin again */
  if (call->id == CALL_C_Initialize) struck_session = 0;
}

/* The report lists the struck process's calls in the order in which each kind was first made. */
static bool is_sample(const struct watched_call *call, unsigned role) {
  atomic_uint *made = &later_calls[call->id][find_tally(call, role)];
  if (!(role & ROLE_SAMPLED)) return is_struck(role) && *made == 0 && (*made)++ == 0;
  unsigned before = (*made)++;
  return before < WATCH_FIRST_SAMPLES || before % WATCH_SAMPLE_PERIOD == 0;
}

bool tally_admits(const struct watched_call *call, unsigned role) {
  if (!(role & ROLE_FREE)) return false;
  if (!(role & ROLE_COUNTS) || call->is_length_query) return true;
  if (call->id == control->due && control->allowance-- <= 0) return false;
  return !is_sample(call, role);
}

void tally_count(const struct watched_call *call, unsigned role) {
  if (!(role & ROLE_COUNTS)) return;
  bool has_failed = !has_results(call);
  if (has_failed && (is_struck(role) || role & ROLE_REPORTS_ERRORS)) {
    link_report_failure(call);
  } else if (!call->is_length_query) {
    control->tallies[call->id][has_failed ? TALLY_FAILED : find_tally(call, role)]++;
  }
}
