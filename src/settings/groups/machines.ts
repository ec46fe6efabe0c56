import * as types from '../setting-types.js';
import type { Setting } from '../setting.js';

export const MACHINE_SETTINGS = {
  // several machines
  /** The home remembers it. */
  store: {
    type: types.storeUrl,
    flag: '--store <url>',
    help: 'keep the records in etcd: etcd://HOST:PORT,... (docs/guides/several-machines.md)',
  },
  join: {
    type: types.path,
    flag: '--join <file>',
    help: 'join the installation at --store, with an invitation from keyspan invite',
    flagOnly: true,
  },
  /** The home remembers it. */
  advertise: {
    type: types.address,
    flag: '--advertise <address>',
    help: 'HOST[:PORT] at which the other machines reach this one (127.0.0.1:4600)',
  },
  /** The home remembers it. */
  shared: {
    type: types.path,
    flag: '--shared <directory>',
    help: 'a directory that all machines mount, for backups and S3 objects',
  },
  /** By default the emptiest of a, b and c. It cannot be changed later. */
  zone: {
    type: types.choice('a', 'b', 'c', 'd', 'e', 'f'),
    flag: '--zone <zone>',
    help: "this machine's availability zone, as a letter or a name",
  },
  /** It cannot be changed later. */
  machine: {
    type: types.matching(
      (name) => /^\w[\w.-]{0,63}$/.test(name),
      'up to 64 letters, digits and . _ -',
    ),
    flag: '--machine <name>',
    help: "this machine's name (its host name)",
  },
  /**
   * How long a machine serves without hearing from etcd, and how long changes wait when one dies.
   * The default outlasts etcd's elections (up to 3 s).
   */
  leaseSeconds: { type: types.integer(2, 60), default: 5 },
} as const satisfies Record<string, Setting>;
