import * as types from '../setting-types.js';
import type { Setting } from '../setting.js';

export const CLOUDHSM_SETTINGS = {
  // CloudHSM API
  timeScale: {
    type: types.fraction,
    default: 0,
    flag: '--time-scale <factor>',
    help: "how long AWS's slow operations take, from 0 (instant, the default) to 1 (as on AWS)",
  },
  /** See [Finding missing waits](docs/guides/cloudhsm-api.md#finding-missing-waits). */
  requireWaits: {
    type: types.boolean,
    default: false,
    flag: '--require-waits',
    help: 'operations that are slow on AWS stay in progress until a client polls or retries',
  },
  /** How many clusters an account may have in one region. */
  clustersPerRegion: { type: types.integer(0, 1_000), default: 4 },
  /** How many HSMs an account may have in one region. */
  hsmsPerRegion: { type: types.integer(0, 1_000), default: 6 },
  /**
   * How many VPCs and internet gateways an account may have in one region. A value above 5 also
   * raises the quota of Elastic IP addresses.
   */
  vpcsPerRegion: { type: types.integer(0, 1_000), default: 5 },
  /** Simulates zones that lack CloudHSM. `CreateHsm` fails in these zones. */
  zonesWithoutCloudHsm: {
    type: types.listOf(
      types.matching(
        (zone) => /^(?:[a-z]+-){2,3}\d+[a-z]$/.test(zone),
        'a zone such as us-east-1e',
      ),
      256,
    ),
    default: [],
  },
  /** Lets you create clusters of type `hsm1.medium`. AWS refuses to create them. */
  allowHsm1: { type: types.boolean, default: false },
} as const satisfies Record<string, Setting>;
