import { expect, test } from 'vitest';
import { LIMITS } from '../../../src/core/limits.js';
import {
  NO_SILENCE,
  classifySilence,
  isStarved,
  judge,
  type Evidence,
} from '../../../src/cluster/supervision/hang-detection.js';
import type { ProcessState } from '../../../src/core/processes/process-state.js';

const { heartbeat_missed_ms: MISSED, heartbeat_first_ms: FIRST } = LIMITS;
const { heartbeat_starved_max_ms: STARVED, hsm_busy_max_ms: BUSY, hung_restart_ms: STILL } = LIMITS;

test.each<[ProcessState, boolean, string]>([
  ['stopped', true, 'own'],
  ['idle', true, 'own'],
  ['waiting', true, 'starved'],
  // on macOS the process state is unknown, so only the other HSMs give a clue
  [undefined, true, 'own'],
  ['stopped', false, 'common'],
  ['idle', false, 'common'],
  [undefined, false, 'common'],
  ['waiting', false, 'machine'],
])(
  'process state %s, another HSM responding: %s; the cause of the silence is %s',
  (state, hasOther, fault) => {
    expect(classifySilence({ processState: state, hasOther })).toBe(fault);
  },
);

interface Row extends Partial<Omit<Evidence, 'silence'>> {
  readonly silence?: Partial<Evidence['silence']>;
}

test.each<[string, string, Row]>([
  ['well', 'gives signs of life', {}],
  ['well', 'is late by less than the limit', { silence: { own: MISSED } }],
  ['hung', 'is silent while others are not', { silence: { own: MISSED + 1 } }],
  ['well', 'has not started sending heartbeats', { silence: { own: FIRST }, isHeard: false }],
  ['hung', 'never sent a heartbeat', { silence: { own: FIRST + 1 }, isHeard: false }],
  ['well', 'is stalled by the machine', { silence: { own: MISSED, starved: 1_000 } }],
  ['hung', 'is stalled for longer than others should wait', { silence: { starved: STARVED + 1 } }],
  ['well', 'is silent along with all the others', { silence: { common: STILL }, hasOther: false }],
  [
    'lost',
    'stays silent along with all the others',
    { silence: { common: MISSED + STILL + 1 }, hasOther: false },
  ],
  [
    'well',
    'is the only HSM and is stalled by an overloaded machine',
    { silence: { machine: 600_000 } },
  ],
  ['well', 'runs a long operation', { stuckMs: BUSY }],
  ['hung', 'runs for longer than any operation should', { stuckMs: BUSY + 1 }],
  ['well', 'overruns while no other HSM can take over', { stuckMs: BUSY + 1, hasOther: false }],
  ['lost', 'overruns indefinitely', { stuckMs: BUSY + STILL + 1, hasOther: false }],
])('the verdict is %s for an HSM that %s', (verdict, _what, row) => {
  const evidence = { isHeard: true, stuckMs: 0, hasOther: true, ...row };
  expect(judge({ ...evidence, silence: { ...NO_SILENCE, ...row.silence } })).toBe(verdict);
});

test.each<[boolean, ProcessState, number | undefined]>([
  [true, 'waiting', 100],
  [false, 'waiting', LIMITS.hsm_start_timeout_ms],
  [false, 'waiting', undefined],
  [false, 'stopped', 100],
  [false, 'idle', 100],
  [false, undefined, undefined],
])(
  'isStarved is %s for a starting process that is %s after %s ms of CPU time',
  (starved, processState, cpuMs) => {
    expect(isStarved({ processState, cpuMs })).toBe(starved);
  },
);
