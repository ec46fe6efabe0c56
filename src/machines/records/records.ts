// What the machines of an installation keep in the store.
import { LIMITS } from '../../core/limits.js';
import { mtlsPolicy, NO_MTLS } from '../../protocol/hsm/mtls-frames.js';
import {
  flag,
  int,
  list,
  mapOf,
  object,
  oneOf,
  orElse,
  text,
  type Infer,
} from '../../protocol/schema.js';
import type { Entry } from '../../store/store.js';
import { decodeValue, encodeValue, type Schema } from '../../store/value.js';

const VERSION = 1;
const v = oneOf(VERSION);
const name = text({ max: 256 });

interface Codec<T> {
  readonly encode: (record: T) => Uint8Array;
  readonly decode: (entry: Pick<Entry, 'value'>) => T;
}

const codec = <T extends object>(schema: Schema<T>): Codec<Omit<T, 'v'>> => ({
  encode: (record) => encodeValue(VERSION, record),
  decode: ({ value }) => decodeValue(value, schema),
});

const machine = object({
  v,
  /** random, so that a removed machine cannot pass for a later one with the same name */
  id: name,
  name,
  /** the letter of its availability zone, which is the same in every region */
  zone: name,
  /** the first machine has the HSMs that the installation had before it moved to etcd */
  isFirst: flag,
  /** true from its join until it has an HSM of the default cluster */
  needsHsm: flag,
});
export type MachineRecord = Omit<Infer<typeof machine>, 'v'>;
export const MACHINE = codec(machine);

/** Exists for as long as the machine's lease. */
const presence = object({
  v,
  host: name,
  port: int({ min: 1, max: 65_535 }),
  version: name,
  /** the same for daemons that share their loopback addresses */
  network: name,
  leaseMs: int({ min: 1 }),
  /** a digest of each setting that should be the same on all machines */
  settings: mapOf(name),
});
export type PresenceRecord = Omit<Infer<typeof presence>, 'v'>;
export const PRESENCE = codec(presence);

/** Names a machine: the leader, or the one that runs an HSM. */
export const MACHINE_ID = codec(object({ v, machine: name }));

export const INVITATION = codec(
  object({
    v,
    /** real time in milliseconds since 1970 */
    expiresMs: int({ min: 0 }),
    /** the machine that used it, or empty; that machine may repeat a join whose answer it lost */
    usedBy: text({ min: 0, max: 256 }),
  }),
);

const hsmView = object({
  /** the process that a leader brought into service */
  boot: name,
  /** false if the HSM may have missed a change to a user or to a key's record since then */
  isCurrent: flag,
  /** the keys for which it must not be used */
  missing: list(name, { max: LIMITS.view_missing_keys_max }),
});
export type HsmView = Infer<typeof hsmView>;

const leaderView = object({
  v,
  /** together they number the views, so that a follower notices if it missed one */
  term: int({ min: 1 }),
  serial: int({ min: 1 }),
  hsms: mapOf(hsmView),
  mtls: orElse(mtlsPolicy, NO_MTLS),
  /** the HSM users' keys that the HSMs have in a new state since the previous view */
  changedKeys: list(name, { max: LIMITS.view_changed_keys_max }),
  /** the users that were changed since the previous view, and whether that ended their logins */
  changedUsers: mapOf(flag),
});
/** What the leader knows about a cluster's HSMs and the followers cannot read from the ledger. */
export type LeaderView = Omit<Infer<typeof leaderView>, 'v'>;
export const LEADER_VIEW = codec(leaderView);
