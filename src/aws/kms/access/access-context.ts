import { listed, RequestContext, tagValues } from '../../../auth/policies/request-context.js';
import type { Assumption } from '../../../auth/policies/condition.js';
import type { ConditionContext } from '../../../auth/policies/policy-variables.js';
import type { EncryptionContext } from '../formats/ciphertext.js';
import type { GrantTerms } from '../records/grant-records.js';
import { isReplica, type StoredKey, type Tag } from '../records/records.js';
import type { KmsCaller, KmsContext } from '../requests/request.js';

/** What a request contributes to policy conditions, besides action and key. */
export interface AccessDetails {
  /** the permission, if its name differs from the action's (ReEncryptFrom, ReEncryptTo) */
  readonly permission?: string;
  readonly encryptionContext?: EncryptionContext | undefined;
  readonly encryptionAlgorithm?: string;
  /** whether the key is identified by the ciphertext rather than by the request */
  readonly isOfCiphertext?: boolean;
  /** the alias by which the request names the key */
  readonly alias?: string | undefined;
  readonly reEncryptOnSameKey?: boolean;
  /** the terms of the grant to create */
  readonly grant?: GrantTerms;
  /** tags in the request: aws:RequestTag and aws:TagKeys */
  readonly requestTags?: readonly Tag[] | undefined;
  /**
   * Condition keys specific to this action, such as kms:GrantOperations or kms:SigningAlgorithm,
   * with their values as strings, including defaults. Names are case-insensitive. Evaluated at most
   * once, only if a policy has conditions; these keys take precedence.
   */
  readonly keys?: () => Iterable<readonly [string, readonly string[]]>;
  /** for the call of one of AWS's services, whose values are not all known */
  readonly assume?: Assumption;
}

/** A permission that a request needs. */
export interface Access {
  readonly kms: KmsContext;
  readonly caller: KmsCaller;
  /** as in `kms:Encrypt` */
  readonly action: string;
  readonly key: StoredKey | undefined;
  readonly details: AccessDetails;
}

type Value = string | readonly string[] | undefined;

/**
 * AWS KMS condition keys (KMS developer guide), and global ones that KMS supplies; in lower case.
 */
const KEYS: ReadonlyMap<string, (access: Access) => Value> = new Map([
  ['aws:tagkeys', ({ details }) => nonEmpty(details.requestTags?.map(({ key }) => key))],
  ['kms:calleraccount', callerAccount],
  ['kms:viaservice', ({ caller }) => caller.origin?.viaService],
  ['kms:keyspec', ({ key }) => key?.spec],
  ['kms:customermasterkeyspec', ({ key }) => key?.spec],
  ['kms:keyusage', ({ key }) => key?.usage],
  ['kms:customermasterkeyusage', ({ key }) => key?.usage],
  ['kms:keyorigin', ({ key }) => key?.origin],
  ['kms:multiregion', ({ key }) => key?.multiRegion.toString()],
  ['kms:multiregionkeytype', multiRegionKeyType],
  ['kms:requestalias', ({ details }) => details.alias],
  ['kms:resourcealiases', resourceAliases],
  ['kms:encryptionalgorithm', ({ details }) => details.encryptionAlgorithm],
  [
    'kms:encryptioncontextkeys',
    ({ details }) => nonEmpty([...(details.encryptionContext ?? [])].map(([name]) => name)),
  ],
  ['kms:reencryptonsamekey', ({ details }) => details.reEncryptOnSameKey?.toString()],
  ['kms:grantisforawsresource', isForAwsResource],
]);

const ENCRYPTION_CONTEXT = 'kms:encryptioncontext:';
const RESOURCE_TAG = 'aws:resourcetag/';
const REQUEST_TAG = 'aws:requesttag/';
/** KMS developer guide, kms:GrantIsForAWSResource */
const GRANT_ACTIONS = new Set(['kms:CreateGrant', 'kms:ListGrants', 'kms:RevokeGrant']);

/** The condition values of a request, computed on demand. */
export class AccessContext implements ConditionContext {
  readonly #access: Access;
  #global: RequestContext | undefined;
  #specific: ReadonlyMap<string, readonly string[]> | undefined;
  /** cached, because many statements use the same keys */
  readonly #known = new Map<string, readonly string[] | undefined>();

  constructor(access: Access) {
    this.#access = access;
  }

  get isPartitionEnforced(): boolean | undefined {
    return (this.#global ??= globalContext(this.#access)).isPartitionEnforced;
  }

  get assume(): Assumption | undefined {
    return this.#access.details.assume;
  }

  get(key: string): readonly string[] | undefined {
    const known = this.#known.get(key);
    if (known || this.#known.has(key)) return known;
    const computed = this.#compute(key);
    this.#known.set(key, computed);
    return computed;
  }

  #compute(key: string): readonly string[] | undefined {
    const { details, key: storedKey } = this.#access;
    const specific = details.keys && (this.#specific ??= lowerCase(details.keys())).get(key);
    if (specific) return specific;
    if (key.startsWith(ENCRYPTION_CONTEXT)) {
      return tagValues(details.encryptionContext ?? [], key.slice(ENCRYPTION_CONTEXT.length));
    }
    if (key.startsWith(RESOURCE_TAG)) {
      return tagValues(pairs(storedKey?.tags), key.slice(RESOURCE_TAG.length));
    }
    if (key.startsWith(REQUEST_TAG)) {
      return tagValues(pairs(details.requestTags), key.slice(REQUEST_TAG.length));
    }
    const known = KEYS.get(key);
    if (known) return listed(known(this.#access));
    return (this.#global ??= globalContext(this.#access)).get(key);
  }
}

function globalContext({ kms: { identities, clock }, caller, key }: Access): RequestContext {
  const { principal, region, origin } = caller;
  return new RequestContext({
    principal,
    identity: identities.of(principal),
    identities,
    resourceAccount: (key ?? principal).account,
    region,
    origin,
    nowMs: clock.simulated(),
  });
}

function lowerCase(
  keys: Iterable<readonly [string, readonly string[]]>,
): ReadonlyMap<string, readonly string[]> {
  return new Map([...keys].map(([name, values]) => [name.toLowerCase(), values]));
}

function* pairs(tags: readonly Tag[] = []): Iterable<readonly [string, string]> {
  for (const { key, value } of tags) yield [key, value];
}

/** A condition key without values is absent. */
const nonEmpty = (values: readonly string[] | undefined): Value =>
  values && values.length > 0 ? values : undefined;

function callerAccount({ caller: { principal } }: Access): Value {
  return principal.type === 'Service' ? undefined : principal.account;
}

function multiRegionKeyType({ key }: Access): Value {
  if (!key?.multiRegion) return undefined;
  return isReplica(key) ? 'REPLICA' : 'PRIMARY';
}

function resourceAliases({ kms, key }: Access): Value {
  return key && nonEmpty(kms.records.findAliases(key).map(({ name }) => name));
}

function isForAwsResource({ caller, action }: Access): Value {
  return GRANT_ACTIONS.has(action) ? String(caller.origin?.viaService !== undefined) : undefined;
}
