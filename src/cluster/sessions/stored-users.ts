// The store's record of a cluster's users and policies, and of what each HSM has missed.
import type { HsmId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import type { HsmFields, HsmResults, UserChange } from '../../protocol/hsm/frames.js';
import { mtlsPolicy } from '../../protocol/hsm/mtls-frames.js';
import { sealedUsers } from '../../protocol/hsm/quorum-frames.js';
import {
  flag,
  int,
  list,
  mapOf,
  object,
  oneOf,
  optional,
  orElse,
  text,
  type Infer,
} from '../../protocol/schema.js';
import { decodeValue, encodeValue } from '../../store/value.js';
import type { Member } from '../records/member.js';

/** Version 1 lacks `mtls` and `missedPolicies`. */
const VERSION = 2;
/**
 * an HSM that misses changes to more users than this gets a full copy of all users when it restarts
 */
const MISSED_MAX = 1_024;
const name = text({ max: LIMITS.hsm_user_name_max_chars });
const tableSchema = object({
  v: oneOf(1, VERSION),
  /** the store's watermark at the last change */
  stamp: int({ min: 1 }),
  /** all users and policies after the change, encrypted by an HSM with the mask-seal key */
  sealed: sealedUsers,
  /** the policy in `sealed`, which the daemon must enforce before any HSM has started */
  mtls: optional(mtlsPolicy),
  /** by HSM id */
  hsms: mapOf(
    object({
      /**
       * the watermark that the HSM's token must have; otherwise it gets a full copy of all users
       */
      stamp: int({ min: 0 }),
      /** users whose changes this HSM missed, listed until their next change reaches it */
      missed: list(name, { max: MISSED_MAX }),
      /** whether it missed a change to the quorum values or to mutual TLS, and still differs */
      missedPolicies: orElse(flag, false),
    }),
  ),
});
export type Table = Omit<Infer<typeof tableSchema>, 'v'>;
export type MemberState = Table['hsms'][string];

export const decodeTable = (value: Uint8Array): Table => decodeValue(value, tableSchema);

export const encodeTable = ({ stamp, sealed, mtls, hsms }: Table): Uint8Array =>
  encodeValue(VERSION, { stamp, sealed, ...(mtls && { mtls }), hsms });

/** What a change affects. */
export interface AffectedUser {
  username?: string;
  /** whether the change ends the user's other logins */
  endsLogins?: boolean;
  /** whether it changes the quorum values or mutual TLS, rather than a user */
  isPolicy?: boolean;
}

/** The result of a change. */
export interface Change extends Readonly<AffectedUser> {
  /** HSMs that have the change; the one that has missed the fewest changes supplies the users */
  readonly having: readonly HsmId[];
  /** HSMs that refused or failed the change */
  readonly failed?: readonly HsmId[];
  /** a user whom these HSMs have locked; unlike other changes, this repairs no missed one */
  readonly lock?: { readonly username: string; readonly on: readonly HsmId[] };
  /** a user whose lock was lifted, and the HSMs that had missed only that lock */
  readonly unlock?: { readonly username: string; readonly on: readonly HsmId[] };
  /** an earlier set of users to restore on all HSMs */
  readonly taken?: Pick<HsmFields<'users-extract'>, 'earlier' | 'unchanged'>;
}

/** The state of an HSM that has the users of this watermark, or must get them. */
export const upToDate = (stamp: number): MemberState => ({
  stamp,
  missed: [],
  missedPolicies: false,
});

/** A new HSM needs the stored users, because its source may have missed changes. */
export const expectedState = (table: Table, hsm: HsmId): MemberState =>
  table.hsms[hsm] ?? upToDate(table.stamp);

/** The user whose missed changes no longer matter on an HSM that has this change. */
export const findRepairedUser = ({ username, unlock }: Change, hsm: HsmId): string | undefined =>
  unlock?.on.includes(hsm) ? unlock.username : username;

/**
 * The users whom a restore has deleted, or replaced with an earlier user of the same name.
 * @returns undefined if no HSM has reported what it changed
 */
export function listReplacedUsers(
  answers: readonly HsmResults['users-apply'][],
): string[] | undefined {
  const lists = answers.filter(({ isTaken }) => isTaken).map(({ changes }) => changes);
  if (lists.length === 0) return undefined;
  // each HSM salts a password itself, so the record of an unchanged user can differ too
  const differsEverywhere = (name: string): boolean =>
    lists.every((changes) =>
      changes.some((change) => change.username === name && !change.keepsPassword),
    );
  const isReplaced = ({ username, what }: UserChange): boolean =>
    what === 'deleted' || (what === 'changed' && differsEverywhere(username));
  return lists.flatMap((changes) => changes.filter(isReplaced).map(({ username }) => username));
}

/** Whether the operator wants the HSM to run. */
const shouldServe = ({ supervisor }: Member): boolean => supervisor.intent === 'run';

/**
 * Computes an HSM's state after a change.
 * @param differs whether the HSM's policies now differ from the stored ones
 */
export function stateAfter(
  before: MemberState | undefined,
  change: Change,
  { stamp, member, differs }: { stamp: number; member: Member; differs: boolean },
): MemberState {
  const { username, having, failed, lock, taken } = change;
  if (taken) return upToDate(stamp);
  const { missed = [] } = before ?? {};
  const others = missed.filter((one) => one !== findRepairedUser(change, member.id));
  if (having.includes(member.id)) return { stamp, missed: others, missedPolicies: differs };
  const isOwed = !failed?.includes(member.id) && shouldServe(member);
  if (isOwed || others.length >= MISSED_MAX) return upToDate(stamp);
  const user = username ?? lock?.username;
  return {
    stamp: before?.stamp ?? 0,
    missed: user ? [...new Set([...others, user])] : others,
    missedPolicies: differs,
  };
}
