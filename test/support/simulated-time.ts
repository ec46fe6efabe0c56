import type { SimulatedTime } from '../../src/core/clock.js';

/** Simulated time that counts as never having been moved back. */
export const neverRewound = (simulated: () => number): SimulatedTime => ({
  simulated,
  steady: simulated,
  rewound: () => 0,
});
