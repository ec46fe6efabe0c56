import * as types from '../setting-types.js';
import type { Setting } from '../setting.js';

export const MACHINE_SETTINGS = {
  // several machines
  /** Later starts reuse the value. */
  store: {
    type: types.storeUrl,
    flag: '--store <url>',
    help: "keep Keyspan's database in etcd, at etcd://HOST:PORT (docs/guides/several-machines.md)",
  },
  join: {
    type: types.path,
    flag: '--join <file>',
    help: 'join the installation that uses the etcd at --store, with a file from keyspan invite',
    flagOnly: true,
  },
  /** Later starts reuse the value. */
  advertise: {
    type: types.address,
    flag: '--advertise <address>',
    help: 'the address at which other machines reach this machine; 127.0.0.1:4600 by default',
  },
  /** Later starts reuse the value. */
  shared: {
    type: types.path,
    flag: '--shared <directory>',
    help: 'a directory that all machines mount, for backups and S3 objects',
  },
  /** The default is the least used of a, b and c. You cannot change it later. */
  zone: {
    type: types.choice('a', 'b', 'c', 'd', 'e', 'f'),
    flag: '--zone <zone>',
    help: "this machine's availability zone, as a letter or a full zone name",
  },
  /** It cannot be changed later. */
  machine: {
    type: types.matching(
      (name) => /^\w[\w.-]{0,63}$/.test(name),
      'up to 64 letters, digits and . _ -',
    ),
    flag: '--machine <name>',
    help: "this machine's name; by default its host name",
  },
  /**
   * How long a machine keeps serving without etcd. If a machine dies, writes can wait a little
   * longer. Choose more than the 3 s that an etcd election can take.
   */
  leaseSeconds: { type: types.integer(2, 60), default: 5 },
} as const satisfies Record<string, Setting>;
