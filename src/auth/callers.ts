import { StoredAccessKeys, type AccessKeyPair } from './callers/access-keys.js';
import { PermissiveKeys, CallerKeys, type PermissiveSettings } from './callers/caller-keys.js';
import { Directory } from './directory/directory.js';
import { decideLocalUsers, type LocalUsers, type LocalUserSettings } from './known-secret.js';
import { RoleKeys } from './callers/role-keys.js';
import { Sessions } from './callers/sessions.js';
import { isEnforced } from './enforcement.js';
import type { Sealer } from '../store/sealed.js';
import type { Store } from '../store/store.js';
import { readVpcEndpoint, type VpcEndpoint, type VpcSettings } from './request-origin.js';

export interface CallersOptions extends LocalUserSettings, PermissiveSettings, VpcSettings {
  readonly store: Store;
  readonly sealer: Sealer;
  readonly deriveSecret: (purpose: string) => Uint8Array;
  /** the root's access key, if configured */
  readonly accessKey?: AccessKeyPair | undefined;
  /**
   * with `any`, unknown access keys and unsigned requests are treated as root without verification
   */
  readonly auth: 'verify' | 'any';
  /** real time in milliseconds since 1970 */
  readonly real: () => number;
}

/** The credentials that callers can sign with, and the policies of their principals. */
export class Callers implements AsyncDisposable {
  readonly keys: CallerKeys;
  readonly directory: Directory;
  readonly sessions: Sessions;
  readonly roleKeys: RoleKeys;
  readonly acceptsAny: boolean;
  readonly localUsers: LocalUsers;
  /** the endpoint through which all callers are taken to come */
  readonly vpcEndpoint: VpcEndpoint | undefined;
  readonly real: () => number;

  private constructor(directory: Directory, localUsers: LocalUsers, options: CallersOptions) {
    const { sealer, auth, real } = options;
    this.directory = directory;
    this.acceptsAny = auth === 'any';
    this.localUsers = localUsers;
    this.vpcEndpoint = readVpcEndpoint(options);
    this.real = real;
    this.sessions = new Sessions({
      sealer,
      real,
      findId: (principal) => directory.findId(principal),
    });
    const secret = options.deriveSecret('role access keys 1');
    const requiresToken = isEnforced(directory, 'session-token');
    this.roleKeys = new RoleKeys({ secret, directory, sessions: this.sessions, requiresToken });
    const { keys } = directory;
    this.keys = this.acceptsAny
      ? new PermissiveKeys(keys, this.sessions, options, this.roleKeys)
      : new CallerKeys(keys, this.sessions, this.roleKeys);
  }

  /** @throws StoreClosed, StoreFailed */
  static async open(options: CallersOptions): Promise<Callers> {
    const { store, sealer, account, accessKey: configured, enforce, checkPrincipals } = options;
    const localUsers = await decideLocalUsers(options);
    const keys = await StoredAccessKeys.open({ store, sealer, account, configured });
    try {
      const directory = await Directory.open(store, keys, { enforce, checkPrincipals });
      return new Callers(directory, localUsers, options);
    } catch (error) {
      await keys[Symbol.asyncDispose]();
      throw error;
    }
  }

  rootAccessKey(): AccessKeyPair {
    return this.directory.keys.root();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.directory[Symbol.asyncDispose]();
    await this.directory.keys[Symbol.asyncDispose]();
  }
}
