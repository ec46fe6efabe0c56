import { CKA, CKM } from '../../../src/core/pkcs11.js';
import type { P11Attribute } from '../../../src/protocol/p11/attributes.js';
import { P11_DIALECT } from '../../../src/protocol/p11/wire.js';
import { P11Client } from '../pkcs11/p11-client.js';
import { template } from '../pkcs11/p11-fixture.js';
import { Endpoints } from './endpoints.js';
import { HoldingDaemon } from './holding-daemon.js';
import { capture, valueOrCode, type Scene } from './operations.js';
import { SavedStates } from './saved-states.js';

export type Profile = 'cloudhsm' | 'softhsm';

const FIRST_PIN = 'a-long-password';
const ALICE = { username: 'alice', role: 'crypto-user', password: FIRST_PIN };
export const SO_PIN = 'the-officers-pin';
/** what the first and the second operation of a pair change the PIN to */
const NEW_PINS = ['from-the-first', 'from-the-second'];
/** two for each operation of a pair, and one to observe with */
const SESSION_COUNT = 5;

/** The template of a private AES key. */
export const describeKey = ({ label = 'new', isToken = true }): P11Attribute[] =>
  template({
    [CKA.LABEL]: label,
    [CKA.TOKEN]: isToken,
    [CKA.PRIVATE]: true,
    [CKA.ENCRYPT]: true,
    [CKA.WRAP]: true,
    [CKA.UNWRAP]: true,
    [CKA.VALUE_LEN]: 32,
  });

/** An application with several sessions, as its threads would have them. */
export class Program {
  readonly client: P11Client;
  readonly slot: number;
  readonly sessions: readonly number[];
  /** its handle of the key `old` */
  key = 0;

  private constructor(client: P11Client, slot: number, sessions: readonly number[]) {
    this.client = client;
    this.slot = slot;
    this.sessions = sessions;
  }

  static async start(socket: string, sessionCount = SESSION_COUNT): Promise<Program> {
    const client = await P11Client.connect(socket, { offer: P11_DIALECT });
    const [slot] = await client.slots();
    const opening = Array.from({ length: sessionCount }, () => client.open(slot));
    return new Program(client, slot, await Promise.all(opening));
  }

  logIn(pin: string): Promise<void> {
    return this.client.login(this.sessions[0], pin);
  }

  /** The labels of all objects that it can find. */
  async listLabels(): Promise<string[]> {
    const session = this.sessions.at(-1) ?? 0;
    const labels = [];
    for (const handle of await this.client.find(session)) {
      labels.push(await this.client.label(session, handle));
    }
    return labels.sort();
  }

  async describe(): Promise<object | string> {
    if (this.client.ended) return 'has exited';
    const info = this.client.call('C_GetSessionInfo', [this.sessions.at(-1) ?? 0]);
    return {
      sessionState: await valueOrCode(info.then(([, state]) => state)),
      labels: await valueOrCode(this.listLabels()),
    };
  }
}

/** A token with one private key, and three programs. All but `guest` are logged in as its user. */
export class P11Scene implements Scene, AsyncDisposable {
  readonly daemon: HoldingDaemon;
  readonly endpoints: Endpoints;
  readonly saved: SavedStates;
  readonly pin: string;
  readonly newPins: readonly string[];
  programs!: Readonly<Record<'main' | 'other' | 'guest', Program>>;
  /** of the token, in the `softhsm` profile */
  serial = '';

  private constructor(daemon: HoldingDaemon, endpoints: Endpoints, profile: Profile) {
    this.daemon = daemon;
    this.endpoints = endpoints;
    this.saved = new SavedStates(endpoints);
    const toPin = (password: string): string =>
      profile === 'cloudhsm' ? `alice:${password}` : password;
    this.pin = toPin(FIRST_PIN);
    this.newPins = NEW_PINS.map(toPin);
  }

  static async open(profile: Profile): Promise<P11Scene> {
    const daemon = await HoldingDaemon.start({
      hsms: 2,
      ...(profile === 'softhsm' && { pkcs11Profile: profile }),
    });
    await daemon.fixture.allActive();
    const scene = new P11Scene(daemon, await Endpoints.open(daemon.fixture), profile);
    await (profile === 'softhsm' ? scene.#createToken() : scene.#createUser());
    const program = await scene.#startProgram(1);
    await program.logIn(scene.pin);
    const key = describeKey({ label: 'old' });
    await program.client.generateKey(program.sessions[0], { type: CKM.AES_KEY_GEN }, key);
    await program.client.close();
    await scene.saved.saveFirstState();
    return scene;
  }

  async reset(): Promise<void> {
    await this.#closePrograms();
    await this.daemon.settle();
    await this.saved.clear();
    await this.saved.restoreFirstState();
    const [main, other, guest] = await Promise.all([1, 2, 3].map(() => this.#startProgram()));
    this.programs = { main, other, guest };
    for (const program of [main, other]) {
      await program.logIn(this.pin);
      [program.key] = await program.client.find(program.sessions[0]);
    }
  }

  observe(): Promise<object> {
    return this.saved.describeWith(async () => ({
      main: await this.programs.main.describe(),
      other: await this.programs.other.describe(),
      guest: await this.programs.guest.describe(),
      newProgram: await valueOrCode(this.#describeNewProgram()),
      ...(await this.endpoints.describeTokens()),
    }));
  }

  /** In the `cloudhsm` profile, generates a key without PKCS #11, as cloudhsm-cli does. */
  async generateWithCli(label: string): Promise<void> {
    const { session } = await this.endpoints.operate('UserLogin', ALICE);
    const spec = { type: 'aes', length: 32 };
    await this.endpoints.operate('KeyGenerate', { session, spec, key: { label } });
    await this.endpoints.operate('UserLogout', { session });
  }

  /** What a new program finds without a login, which PIN works, and what it finds then. */
  async #describeNewProgram(): Promise<object> {
    const program = await this.#startProgram(1);
    await using _ = program.client;
    const withoutLogin = await program.listLabels();
    for (const pin of [this.pin, ...this.newPins]) {
      const { error } = await capture(program.logIn(pin));
      if (!error) return { withoutLogin, pin, withLogin: await program.listLabels() };
    }
    return { withoutLogin };
  }

  #startProgram(sessionCount?: number): Promise<Program> {
    return Program.start(this.daemon.fixture.home.pkcs11Socket, sessionCount);
  }

  async #closePrograms(): Promise<void> {
    await Promise.all(Object.values(this.programs ?? {}).map(({ client }) => client.close()));
  }

  async #createToken(): Promise<void> {
    const token = { label: 'test', soPin: SO_PIN, pin: FIRST_PIN };
    this.serial = (await this.endpoints.operate('TokenCreate', token)).serial;
  }

  async #createUser(): Promise<void> {
    const { admin } = await this.endpoints.operate('Credentials');
    const { session } = await this.endpoints.operate('UserLogin', { ...admin, role: 'admin' });
    await this.endpoints.operate('UserCreate', { session, ...ALICE });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#closePrograms();
    await this.daemon[Symbol.asyncDispose]();
  }
}
