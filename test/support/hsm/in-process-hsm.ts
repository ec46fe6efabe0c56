import { join } from 'node:path';
import { monotonic } from '../../../src/core/clock.js';
import { readPasswordCost } from '../../../src/core/cryptography/password-cost.js';
import {
  newBootId,
  newClusterId,
  newHsmId,
  newMaskingKeyId,
  newHsmKeyId,
} from '../../../src/core/ids.js';
import type { Manifest } from '../../../src/hsm/state/manifest.js';
import { Hsm } from '../../../src/hsm/state/hsm.js';
import { perform } from '../../../src/hsm/operations.js';
import type { HsmOperation, HsmResults } from '../../../src/protocol/hsm/frames.js';
import { KEY_RECORD_VERSION, type KeyRecord } from '../../../src/hsm/authority/records.js';
import { generateWrappedRsa } from '../../../src/hsm/token/keys/key-generation.js';
import type { Handle } from '../../../src/hsm/token/token.js';
import { TokenFixture } from './token-fixture.js';

export const PASSWORDS = {
  app_user: 'appliance-secret',
  admin: 'Ks0AdminBeforeActivation',
} as const;

/** The password of a user that `InProcessHsm` creates. As if generated, it is not stretched. */
export const initialPassword = (username: string): string =>
  `Ks0TheFirstPasswordOf${username.replaceAll('_', '')}`;

/**
 * An in-process HSM on a real token, to which tests send the requests that a daemon would.
 */
export class InProcessHsm implements Disposable {
  readonly tokens = TokenFixture.ready();
  readonly ids = { hsm: newHsmId(), cluster: newClusterId() };
  device: Hsm;
  /** the sessions of logged-in users, by name */
  readonly sessions: Record<string, number> = {};
  /** how far the HSM's clock is ahead */
  aheadMs = 0;

  constructor() {
    this.device = this.#newDevice();
  }

  static async founded(): Promise<InProcessHsm> {
    const fixture = new InProcessHsm();
    await fixture.ask('found', {
      maskingKeyId: newMaskingKeyId(),
      certificates: ['certificate'],
      root: 'root',
      appUser: { username: 'app_user', password: PASSWORDS.app_user },
      admin: { username: 'admin', password: PASSWORDS.admin },
    });
    return fixture;
  }

  /**
   * Creates a fixture with logged-in users: the admin, the appliance user, and the crypto-users
   * Alice and Bob.
   */
  static async active(): Promise<InProcessHsm> {
    const fixture = await InProcessHsm.founded();
    const { sessions } = fixture;
    const before = await fixture.login('admin', PASSWORDS.admin);
    const password = initialPassword('admin');
    await fixture.ask('activate', { password }, { session: before });
    sessions['admin'] = await fixture.login('admin', password);
    sessions['app_user'] = await fixture.login('app_user', PASSWORDS.app_user);
    for (const username of ['alice', 'bob']) {
      const own = { password: initialPassword(username) };
      const user = { username, role: 'crypto-user', ...own };
      await fixture.as('admin', 'user-create', user);
      sessions[username] = await fixture.login(username, own.password);
    }
    return fixture;
  }

  #newDevice(): Hsm {
    const { soPin, userPin } = this.tokens;
    return new Hsm({
      identity: { ...this.ids, boot: newBootId(), soPin, userPin },
      token: this.tokens.token,
      install: () => Promise.reject(new Error('there is no thread here')),
      generateRsa: async (make) => generateWrappedRsa(this.tokens.token, this.#maskWrap, make),
      passwordCost: readPasswordCost(),
      now: () => monotonic() + this.aheadMs,
      directSocket: join(this.tokens.directory, 'app'),
    });
  }

  get #maskWrap(): Handle {
    return this.device.masking.masking.wrap;
  }

  /**
   * Simulates a restart of the process.
   * @returns whether the token belongs to a cluster member
   */
  restart(manifest?: Manifest): boolean {
    this.tokens.restart();
    this.device = this.#newDevice();
    return this.device.load(manifest).length === 0;
  }

  async ask<Op extends HsmOperation>(
    operation: Op,
    fields: unknown,
    as: { session?: number; epoch?: number; timeoutMs?: number } = {},
  ): Promise<HsmResults[Op]> {
    const { session = 0, epoch = 1, timeoutMs = 60_000 } = as;
    const request = { operation, epoch, session, fields, timeoutMs };
    return (await perform(this.device, request)) as HsmResults[Op];
  }

  /** Sends a request as a logged-in user. */
  as<Op extends HsmOperation>(
    who: string,
    operation: Op,
    fields: unknown,
  ): Promise<HsmResults[Op]> {
    return this.ask(operation, fields, { session: this.sessions[who] });
  }

  async login(username: string, password: string): Promise<number> {
    return (await this.ask('login', { username, password })).session;
  }

  [Symbol.dispose](): void {
    this.tokens[Symbol.dispose]();
  }
}

export function newKeyRecord(changes: Partial<KeyRecord> = {}): KeyRecord {
  return {
    version: KEY_RECORD_VERSION,
    id: newHsmKeyId(),
    revision: 1,
    kind: 'aes-256',
    owner: 'alice',
    sharedWith: [],
    label: 'a key',
    usage: { encrypt: true, decrypt: true },
    proof: Buffer.alloc(16, 5),
    ...changes,
  };
}
