import { sign } from 'node:crypto';
import { QueryError } from '../aws/query-client.js';
import { rsaPair } from '../cryptography/rsa-pair.js';
import type { RawSocket } from '../daemon/raw-socket.js';
import { Endpoints, groupBy, type Answer } from './endpoints.js';
import { HoldingDaemon } from './holding-daemon.js';
import { capture, valueOrCode, type Scene } from './operations.js';
import { SavedStates } from './saved-states.js';

export const PASSWORD = 'a-long-password';
/** what the first and the second operation of a pair change a password to */
export const NEW_PASSWORDS = ['from-the-first', 'from-the-second'];
export const AES = { type: 'aes', length: 32 };
export const WRAPPING = { mechanism: { name: 'aes-no-pad' } };

/** The users who are logged in at the start of a trial. */
const LOGGED_IN = ['admin', 'alice', 'bob'] as const;
export type Username = (typeof LOGGED_IN)[number] | 'carol' | 'dave' | 'officer';

const HSM_COUNT = 2;
const APPROVER = rsaPair();

const findRole = (username: string): string =>
  username === 'admin' || username === 'officer' ? 'admin' : 'crypto-user';

const signAsApprover = (data: string): string =>
  sign('sha256', Buffer.from(data, 'base64'), APPROVER.privateKey).toString('base64');

/** A listed key, without its reference and check value. */
const describeKey = ({ attributes: { label, encrypt }, 'key-info': info }: Answer): Answer => ({
  label,
  encrypt,
  ...info,
});

/**
 * HSM users on the WebSocket of a cluster with two HSMs. Alice owns the keys, and shares `aes` with
 * bob, who owns none. All users but bob can approve.
 */
export class UserScene implements Scene, AsyncDisposable {
  readonly daemon: HoldingDaemon;
  readonly endpoints: Endpoints;
  readonly saved: SavedStates;
  /** references of alice's keys. Using or changing `guarded` needs two approvals */
  readonly keys = { aes: '', wrapping: '', guarded: '' };
  /** the reference of a session key of alice's, for the tables that prepare one */
  sessionKey = '';
  /** the key `aes`, wrapped */
  wrapped = '';
  /** by service, for the tables that prepare them */
  readonly approvals = new Map<string, object>();
  /** the ids of the HSMs at the start of a trial. The connection goes to the first */
  hsms: string[] = [];
  readonly #socket: RawSocket;
  /** by user, or by any other name for a login that an operation has added */
  readonly #sessions = new Map<string, string>();
  #adminPassword = '';

  private constructor(daemon: HoldingDaemon, endpoints: Endpoints, socket: RawSocket) {
    this.daemon = daemon;
    this.endpoints = endpoints;
    this.saved = new SavedStates(endpoints);
    this.#socket = socket;
  }

  static async open(): Promise<UserScene> {
    const daemon = await HoldingDaemon.start({ hsms: HSM_COUNT });
    await daemon.fixture.allActive();
    const endpoints = await Endpoints.open(daemon.fixture);
    const scene = new UserScene(daemon, endpoints, await daemon.fixture.socket());
    await scene.#createUsers();
    await scene.#createKeys();
    await scene.saved.saveFirstState();
    return scene;
  }

  /** Calls an action through a login. */
  call(login: string, action: string, params: object = {}): Promise<Answer> {
    return this.send(action, { session: this.#sessions.get(login), ...params });
  }

  async send(action: string, params: object = {}): Promise<Answer> {
    const { result = {}, error } = await this.#socket.call(action, params);
    this.#socket.received.splice(0, this.#socket.received.length - 16);
    if (error) throw new QueryError(error.code, error.message);
    return result;
  }

  async logIn(username: Username, options: { as?: string; password?: string } = {}): Promise<void> {
    const { as = username, password = username === 'admin' ? this.#adminPassword : PASSWORD } =
      options;
    const { session } = await this.send('UserLogin', {
      username,
      role: findRole(username),
      password,
    });
    this.#sessions.set(as, session);
  }

  /** Gets the HSMs' tokens for a service, and has two users approve them. */
  async approve(login: 'admin' | 'alice', service: string): Promise<void> {
    const key = login === 'alice' ? this.keys.guarded : undefined;
    const { tokens } = await this.call(login, 'QuorumGenerate', { service, key });
    const parts = tokens.map(({ token }: Answer) => Buffer.from(token, 'base64'));
    const data = Buffer.concat(parts).toString('base64');
    const signature = signAsApprover(data);
    const approvers = login === 'alice' ? ['alice', 'dave'] : ['admin', 'officer'];
    const signatures = approvers.map((username) => ({
      username,
      role: findRole(username),
      signature,
    }));
    this.approvals.set(service, { data, signatures });
  }

  /** The keys that a login can see. */
  async listKeys(login: string): Promise<object> {
    const { keys } = await this.call(login, 'KeyFind', { verbose: login !== 'admin' });
    return groupBy(keys.map(describeKey), 'label');
  }

  async listUsers(): Promise<object> {
    const { users } = await this.send('UserList');
    return groupBy(users, 'username');
  }

  async reset(): Promise<void> {
    await this.#resetHsms();
    await this.saved.clear();
    await this.saved.restoreFirstState();
    await Promise.all([...this.#sessions.keys()].map((login) => this.#logOut(login)));
    await Promise.all(LOGGED_IN.map((username) => this.logIn(username)));
    if (this.approvals.size > 0) await this.call('admin', 'QuorumDelete', { scope: 'all' });
    this.approvals.clear();
  }

  observe(): Promise<object> {
    return this.saved.describeWith(async () => {
      const logins = [...this.#sessions.keys()].map(async (login) => [
        login,
        await valueOrCode(this.listKeys(login)),
      ]);
      const { tokens } = await this.send('QuorumList');
      return {
        users: await this.listUsers(),
        seenBy: Object.fromEntries(await Promise.all(logins)),
        newLogin: await this.#describeNewLogin(),
        approvals: tokens.map(({ username, service }: Answer) => `${username} ${service}`).sort(),
        kmsKeys: (await this.endpoints.kms('ListKeys')).Keys.length,
        ...(await this.endpoints.describeTokens()),
      };
    });
  }

  /** Finds out which password bob has now, and what he sees with it. */
  async #describeNewLogin(): Promise<object> {
    const refusals = [];
    for (const password of [PASSWORD, ...NEW_PASSWORDS]) {
      const { error } = await capture(this.logIn('bob', { as: 'observer', password }));
      if (error) {
        refusals.push(error);
        continue;
      }
      const keys = await valueOrCode(this.listKeys('observer'));
      await this.#logOut('observer');
      return { password, keys };
    }
    return { refusals };
  }

  async #logOut(login: string): Promise<void> {
    await capture(this.call(login, 'UserLogout'));
    this.#sessions.delete(login);
  }

  async #resetHsms(): Promise<void> {
    const { fixture } = this.daemon;
    let hsms = await fixture.hsms();
    if (hsms.length !== HSM_COUNT || hsms.some(({ state }) => state !== 'ACTIVE')) {
      for (const { id } of hsms) await this.endpoints.operate('HsmStart', { id });
      await fixture.allActive();
      for (const { id } of hsms.slice(HSM_COUNT)) await this.endpoints.operate('HsmRemove', { id });
      if (hsms.length < HSM_COUNT) await this.endpoints.operate('HsmAdd');
      hsms = await fixture.allActive();
    }
    this.hsms = hsms.map(({ id }) => id);
  }

  async #createUsers(): Promise<void> {
    this.#adminPassword = (await this.endpoints.operate('Credentials')).admin.password;
    await this.logIn('admin');
    for (const username of ['alice', 'bob', 'dave', 'officer'] as const) {
      await this.call('admin', 'UserCreate', {
        username,
        role: findRole(username),
        password: PASSWORD,
      });
      await this.logIn(username);
    }
    const publicKey = APPROVER.publicKey.export({ type: 'spki', format: 'pem' });
    for (const username of ['admin', 'officer', 'alice', 'dave']) {
      const { tokens } = await this.call(username, 'QuorumGenerate', { service: 'registration' });
      const signed = tokens.map(({ token }: Answer) => ({
        token,
        signature: signAsApprover(token),
      }));
      await this.call(username, 'UserChangeQuorum', { publicKey, tokens: signed });
    }
  }

  async #createKeys(): Promise<void> {
    const attributes = { encrypt: true, wrap: true, unwrap: true };
    for (const label of ['aes', 'wrapping'] as const) {
      const share = label === 'aes' ? ['bob'] : undefined;
      const { key } = await this.call('alice', 'KeyGenerate', {
        spec: AES,
        key: { label, attributes },
        share,
      });
      this.keys[label] = key['key-reference'];
    }
    const { aes: payload, wrapping } = this.keys;
    this.wrapped = (await this.call('alice', 'KeyWrap', { ...WRAPPING, payload, wrapping })).data;
    const { privateKey } = await this.call('alice', 'KeyGeneratePair', {
      spec: { type: 'ec', curve: 'secp256r1' },
      publicKey: { label: 'public' },
      privateKey: { label: 'guarded', attributes: { sign: true } },
      share: ['dave'],
      quorum: { manage: 2, use: 2 },
    });
    this.keys.guarded = privateKey['key-reference'];
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.daemon[Symbol.asyncDispose]();
  }
}
