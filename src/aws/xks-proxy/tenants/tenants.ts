import { randomBytes } from 'node:crypto';
import { wipe } from '../../../core/bytes.js';
import { KeyspanError } from '../../../core/errors.js';
import { newXksAccessKeyId } from '../../../core/ids.js';
import { LIMITS } from '../../../core/limits.js';
import { KeyedQueue } from '../../../core/tasks/keyed-queue.js';
import { KEYSPACE } from '../../../store/keyspace.js';
import type { Sealer } from '../../../store/sealed.js';
import { WatchCache } from '../../../store/watch-cache.js';
import type { Store } from '../../../store/store.js';
import type { AccessKeys, SigningKey } from '../../../auth/callers/credentials.js';
import {
  parsePolicy,
  parseSeededPolicy,
  type PolicyDocument,
} from '../../../auth/policies/policy-document.js';
import {
  decodeTenant,
  encodeTenant,
  type TenantCredential,
  type TenantRecord,
} from './tenant-record.js';

/** A tenant of the XKS proxy: the owner of a path, with its credentials. */
export interface XksTenant extends Omit<TenantRecord, 'policy'> {
  /** AWS's XksProxyUriPath, up to `/kms/xks/v1` */
  readonly uriPath: string;
  readonly policy?: PolicyDocument | undefined;
  readonly policyText?: string | undefined;
}

/** A credential of a tenant. */
export interface XksKey extends SigningKey {
  readonly tenant: XksTenant;
}

/** Describes the tenant that a new credential is for. */
export interface TenantTerms {
  readonly uriPath: string;
  readonly user: string;
  /** absent for the default cluster */
  readonly cluster?: string | undefined;
  /** absent if the password is stored elsewhere */
  readonly password?: Uint8Array | undefined;
  /** if absent, the current policy is kept */
  readonly policy?: string | undefined;
}

type ChangeTenant = (present: TenantRecord | undefined) => TenantRecord | undefined;

/**
 * The tenants of the XKS proxy and their credentials, encrypted in the store. A cache keeps lookups
 * free of I/O, and changes take effect immediately.
 */
export class XksTenants implements AccessKeys<XksKey>, AsyncDisposable {
  readonly #store: Store;
  readonly #sealer: Sealer;
  readonly #cache: WatchCache<XksTenant>;
  readonly #changes = new KeyedQueue();
  /** the credentials by id, as of one revision of the cache */
  #keys: ReadonlyMap<string, XksKey> = new Map();
  #revision = -1;

  private constructor(store: Store, sealer: Sealer, cache: WatchCache<XksTenant>) {
    this.#store = store;
    this.#sealer = sealer;
    this.#cache = cache;
  }

  static async open(store: Store, sealer: Sealer): Promise<XksTenants> {
    const cache = await WatchCache.open(store, KEYSPACE.xksTenants, ({ key, value }) =>
      toTenant(key, decodeTenant(sealer.open(value, key))),
    );
    return new XksTenants(store, sealer, cache);
  }

  /**
   * Lists all tenants, sorted by path.
   * @throws the same error as `find`
   */
  all(): readonly XksTenant[] {
    return this.#cache.entries().map(({ value }) => value);
  }

  /**
   * Finds the credential with this access key id.
   * @throws KeyspanError while the cache may be stale, since a deleted credential must not work
   */
  find(id: string): XksKey | undefined {
    const revision = this.#cache.readRevision();
    if (revision !== this.#revision) {
      this.#keys = this.#index();
      this.#revision = revision;
    }
    return this.#keys.get(id);
  }

  #index(): ReadonlyMap<string, XksKey> {
    const keys = this.all().flatMap((tenant) =>
      tenant.credentials.map((one): [string, XksKey] => {
        // reuse the existing object, because its signing keys are cached
        const known = this.#keys.get(one.id);
        return [one.id, known?.tenant === tenant ? known : { ...one, tenant }];
      }),
    );
    return new Map(keys);
  }

  /**
   * Adds a credential to a tenant, creating the tenant if needed.
   * @throws KeyspanRefused if the tenant belongs to a different user or a quota is reached;
   * MalformedPolicyDocumentException
   */
  async create(terms: TenantTerms, nowMs: number): Promise<TenantCredential> {
    const { uriPath, user, cluster, password, policy } = terms;
    if (policy !== undefined) parsePolicy(policy, 'identity');
    const secret = Buffer.from(randomBytes(32).toString('base64'));
    const credential = { id: newXksAccessKeyId(), secret, createdAt: nowMs };
    await this.#change(uriPath, (present) => {
      if (present && (present.user !== user || present.cluster !== cluster)) {
        const where =
          present.cluster === cluster ? '' : ` of ${present.cluster ?? 'the default cluster'}`;
        const message = `The path ${uriPath} belongs to the user ${present.user}${where}.`;
        throw new KeyspanError('KeyspanRefused', message);
      }
      const credentials = [...(present?.credentials ?? []), credential];
      if (credentials.length > LIMITS.xks_credentials_max)
        throw new KeyspanError('KeyspanRefused', FULL);
      return {
        ...present,
        user,
        ...(cluster && { cluster }),
        ...(password && { password }),
        ...(policy && { policy }),
        credentials,
      };
    });
    return credential;
  }

  /**
   * Deletes a credential. Deleting a tenant's last credential also deletes the tenant.
   * @returns false if the credential does not exist
   */
  async delete(id: string): Promise<boolean> {
    const tenant = this.find(id)?.tenant;
    if (!tenant) return false;
    let isFound = false;
    await this.#change(tenant.uriPath, (present) => {
      const before = present?.credentials ?? [];
      const credentials = before.filter((one) => one.id !== id);
      // another request may have deleted it while this one waited for its turn
      isFound = credentials.length < before.length;
      return present && credentials.length > 0 ? { ...present, credentials } : undefined;
    });
    return isFound;
  }

  /**
   * Replaces or removes the policy of a tenant.
   * @throws KeyspanUsage for an unknown tenant; MalformedPolicyDocumentException
   */
  async setPolicy(uriPath: string, policy: string | undefined): Promise<void> {
    if (policy !== undefined) parsePolicy(policy, 'identity');
    await this.#change(uriPath, (present) => {
      if (!present) throw new KeyspanError('KeyspanUsage', `No tenant has the path ${uriPath}.`);
      const { policy: _, ...others } = present;
      return { ...others, ...(policy !== undefined && { policy }) };
    });
  }

  /**
   * Changes a tenant. Changes run one at a time, so that quotas cannot be exceeded.
   * @param to returns the new record, or undefined to delete the tenant
   */
  #change(uriPath: string, to: ChangeTenant): Promise<void> {
    return this.#changes.run('tenants', () => this.#changeNow(uriPath, to));
  }

  async #changeNow(uriPath: string, to: ChangeTenant): Promise<void> {
    const key = KEYSPACE.xksTenant(uriPath);
    const entry = await this.#store.get(key);
    const isFull = !entry && this.all().length >= LIMITS.xks_tenants_max;
    if (isFull) throw new KeyspanError('KeyspanRefused', 'There are too many tenants.');
    const changed = to(entry && decodeTenant(this.#sealer.open(entry.value, key)));
    const compares = [{ key, modRevision: entry?.modRevision ?? null }];
    if (!changed) {
      const revision = await this.#store.commit({ compares, writes: [{ op: 'delete', key }] });
      return await this.#cache.waitFor(revision);
    }
    const plain = encodeTenant(changed);
    try {
      const value = this.#sealer.seal(plain, key);
      const revision = await this.#store.commit({ compares, writes: [{ op: 'put', key, value }] });
      await this.#cache.waitFor(revision);
    } finally {
      wipe(plain);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#cache[Symbol.asyncDispose]();
  }
}

const FULL =
  `A path can have at most ${LIMITS.xks_credentials_max} credentials. Delete the one that AWS ` +
  'KMS no longer uses.';

function toTenant(key: string, { policy: policyText, ...others }: TenantRecord): XksTenant {
  const uriPath = key.slice(KEYSPACE.xksTenants.length - 1);
  if (policyText === undefined) return { ...others, uriPath };
  return { ...others, uriPath, policyText, policy: parseSeededPolicy(policyText, 'identity') };
}
