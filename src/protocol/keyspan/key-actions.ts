import type { AdviceStep } from '../../core/advice.js';
import { isAccount, lastPart, REGION } from '../../core/arn.js';
import { isKmsKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import type { GrantConstraints } from '../aws/grant-constraints.js';
import { OPERATOR_ACCESS_KEY } from '../aws/policy-explanation.js';
import { action, returns } from '../action.js';
import {
  anything,
  base64,
  flag,
  id,
  int,
  object,
  oneOf,
  optional,
  orElse,
  text,
} from '../schema.js';

/** The operator's actions on KMS keys. */
const account = optional(id<string>((value): value is string => isAccount(value)));
const region = optional(text({ max: 32, pattern: REGION }));

/** Sorts a whole list by one of `fields`, and skips the rows of earlier pages. */
export const listOrder = <const Field extends string>(...fields: Field[]) =>
  object({
    by: oneOf(...fields),
    descending: orElse(flag, false),
    skip: orElse(int({ min: 0, max: Number.MAX_SAFE_INTEGER }), 0),
  });

/** The user agents of Keyspan's set-up commands, and of `keyspan call`, which is no set-up. */
export const SET_UP_USER_AGENT = 'keyspan';
export const DIRECT_USER_AGENT = 'keyspan call';

export const KEY_ACTIONS = {
  /** without `account` or `region`: the keys of all of them. No policy is evaluated. */
  KeyList: action(
    object({
      account,
      region,
      /** the id of a custom key store */
      keyStore: optional(text({ max: 64 })),
      /** part of an id, ARN, alias or description, in any case */
      search: optional(text({ min: 0, max: 2_048 })),
      order: optional(listOrder('name', 'state', 'spec', 'description', 'region', 'created')),
      /** the previous page's `next` */
      after: optional(text({ max: 256 })),
      limit: orElse(int({ min: 1, max: LIMITS.listed_keys_max }), LIMITS.listed_keys_max),
    }),
    returns<KeyPage>(),
    { console: 'read' },
  ),
  /** `account` and `region` say where an alias is; by default in the installation's */
  KeyShow: action(object({ key: text({ max: 2_048 }), account, region }), returns<KeyDetails>(), {
    console: 'read',
  }),
  /** finds the regions that have the key of a ciphertext, which is given in base64 */
  CiphertextLocate: action(
    object({
      ciphertext: base64({ max: LIMITS.kms_ciphertext_max_bytes }),
      cluster: optional(text({ max: 64 })),
    }),
    returns<{
      /** those in which the key is enabled come first */
      readonly regions: readonly string[];
      /** the region of `cluster`, or else the installation's */
      readonly defaultRegion: string;
    }>(),
  ),
  /** fails as UpdateCustomKeyStore would with this cluster once the store is disconnected */
  KeyStoreCheck: action(
    object({ id: text({ max: 64 }), cluster: text({ max: 64 }) }),
    returns<object>(),
    { console: 'read' },
  ),
  /** compares a CloudHSM key store with its cluster, and looks in backups for what that lacks */
  KeyStoreCompare: action(object({ id: text({ max: 64 }) }), returns<StoreComparison>(), {
    console: 'read',
  }),
  /** finds the ARN of a user name or of `role/NAME` */
  PrincipalShow: action(
    object({ name: text({ max: 2_048 }), account }),
    returns<{ readonly arn: string }>(),
  ),
  /** runs a KMS action, which is authorized and audited like any other request of its caller */
  KmsCall: action(
    object({
      action: text({ max: 128 }),
      /** as in KMS's JSON protocol */
      params: anything,
      /** an ARN, a user name or `role/NAME`; by default the installation's root */
      as: optional(text({ max: 2_048 })),
      /** names the caller instead of `as` */
      accessKey: optional(OPERATOR_ACCESS_KEY),
      region,
      /** whether it is the user's own request, of `keyspan call`, and not a step of a command */
      isDirect: optional(flag),
      /** for an external key store that is created or updated: what to trust for it, in PEM */
      proxyCa: optional(text({ max: LIMITS.key_store_ca_max_chars })),
      /**
       * The request fails unless this is stored: for PutKeyPolicy and UpdateKeyDescription the
       * text, and for DeleteAlias the id of the alias's key
       */
      replaces: optional(text({ min: 0, max: LIMITS.kms_policy_text_max_chars })),
    }),
    // the action's result, with blobs in base64
    returns<Readonly<Record<string, unknown>>>(),
    { console: 'button' },
  ),
};

/** Dates are ISO 8601 in UTC, by the simulated clock. Enumerations have the values of KMS. */
export interface KeySummary {
  readonly id: string;
  readonly arn: string;
  readonly account: string;
  readonly region: string;
  /** each begins with `alias/` */
  readonly aliases: readonly string[];
  readonly state: string;
  readonly spec: string;
  readonly usage: string;
  readonly origin: string;
  readonly manager: 'AWS' | 'CUSTOMER';
  readonly description: string;
  readonly multiRegion: boolean;
  readonly created: string;
  /** the id of its custom key store */
  readonly keyStore?: string | undefined;
  readonly keyStoreName?: string | undefined;
  /** its key in an external key manager */
  readonly externalKey?: string | undefined;
  readonly deletionDate?: string | undefined;
}

export interface MaterialSummary {
  readonly id: string;
  readonly created: string;
  readonly current: boolean;
  /** AUTOMATIC or ON_DEMAND; absent on the first material */
  readonly rotation?: string | undefined;
  /** the id of the cluster or custom key store that holds it */
  readonly vault: string;
  /** absent if imported material was deleted or has expired, or a lost version was given up */
  readonly hsmKey?: string | undefined;
  /** the HSMs in service that hold a copy */
  readonly hsms: readonly string[];
}

export interface GrantSummary {
  readonly id: string;
  readonly name?: string | undefined;
  readonly grantee: string;
  readonly operations: readonly string[];
  readonly constraints?: GrantConstraints | undefined;
}

export interface KeyDetails extends KeySummary {
  /** only while it is `Unavailable`: its state once its key store is connected */
  readonly stateWhenAvailable?: string | undefined;
  readonly algorithms: readonly string[];
  /** JSON */
  readonly policy: string;
  readonly tags: Readonly<Record<string, string>>;
  /** absent without automatic rotation */
  readonly rotation?: { readonly periodDays: number; readonly next: string } | undefined;
  /** when the on-demand rotation began that is still in progress */
  readonly rotationStarted?: string | undefined;
  /** oldest first */
  readonly materials: readonly MaterialSummary[];
  /** at most `shown_grants_max`; ListGrants has all */
  readonly grants: readonly GrantSummary[];
  readonly hasMoreGrants: boolean;
  /** for a multi-Region primary key, whose deletion waits for them */
  readonly replicaRegions?: readonly string[] | undefined;
  /** for a replica: the ARN of its primary key, if that is to be deleted after its replicas */
  readonly waitingPrimary?: string | undefined;
  /** present if the key, or one of its materials, is known not to work */
  readonly trouble?: KeyTrouble | undefined;
}

export type NamedKey = Pick<KeySummary, 'arn' | 'aliases'>;

export interface NamedKeys<Key = NamedKey> {
  /** at most `check_keys_listed_max` */
  readonly keys: readonly Key[];
  readonly keyCount: number;
}

/** A step whose text has its released name in JSON, and is left out if the commands say it all. */
export interface Remedy extends Omit<AdviceStep, 'text'> {
  readonly advice?: AdviceStep['text'];
}

/** Why KMS keys do not work. Without `keys`, it affects all keys of the cluster or key store. */
export interface KeyTrouble extends Remedy, Partial<NamedKeys> {
  readonly cause:
    | 'no-hsm'
    | 'login-refused'
    | 'holder-down'
    | 'material-lost'
    | 'mtls-enforced'
    | 'cluster-deleted'
    | 'not-connected'
    | 'proxy-unavailable';
  readonly cluster?: string;
  readonly keyStore?: string | undefined;
  /** a sentence that can be read alone */
  readonly reason: string;
}

interface LossRemedy extends Remedy {
  /** the backup or cluster that has the material */
  readonly source?: string;
}

/** Each field is absent if there are no such keys, or if the store has no cluster. */
export interface StoreComparison {
  /**
   * People are shown `recovery`, which copies the material back and needs an admin's password. The
   * commands beside it move the store instead, and scripts can run them without any input.
   */
  readonly withoutMaterial?:
    | (NamedKeys & LossRemedy & { readonly recovery?: LossRemedy })
    | undefined;
  /** the HSM keys that KMS has created, and that no KMS key uses any more */
  readonly orphaned?:
    | (NamedKeys<Readonly<Record<'id' | 'reference', string>>> & Remedy)
    | undefined;
}

/** Related multi-Region keys have the same id, so their names include the region. */
export function nameKmsKey({ arn, aliases }: NamedKey): string {
  const id = lastPart(arn);
  const name = id.startsWith('mrk-') ? `${id} in ${arn.split(':')[3]}` : id;
  const shown = aliases.length > 2 ? [...aliases.slice(0, 2), '…'] : aliases;
  return shown.length > 0 ? `${name} (${shown.join(', ')})` : name;
}

export function listKeyNames({ keys, keyCount }: NamedKeys): string[] {
  const names = keys.map(nameKmsKey);
  return keyCount > keys.length ? [...names, `and ${keyCount - keys.length} more`] : names;
}

/** The reason and the way out in one line, for hints, the log and audit records. */
export function summarizeTrouble({
  reason,
  advice,
  commands,
}: Remedy & Pick<KeyTrouble, 'reason'>): string {
  const steps = commands.map((command) => `\`${command}\``).join(', then ');
  return [reason, advice, steps && `Run ${steps}.`].filter(Boolean).join(' ');
}

export interface KeyPage {
  /** by default in the order of account, region and id */
  readonly keys: readonly KeySummary[];
  /** the number of matching keys on all pages */
  readonly total: number;
  /** absent with `order` */
  readonly next?: string | undefined;
}

/** Looks like a mistyped key id, for which KMS has the better message. */
const ALMOST_AN_ID = /^(?:mrk-[\da-f]+|[\da-f]{8}-[\da-f-]{20,})$/i;

/** Reads `app` as `alias/app`. Everything that KMS could accept as a KeyId stays as it is. */
export function toKeyReference(given: string): string {
  const isName = /^[\w/-]+$/.test(given) && !given.startsWith('alias/');
  return isName && !isKmsKeyId(given) && !ALMOST_AN_ID.test(given) ? `alias/${given}` : given;
}
