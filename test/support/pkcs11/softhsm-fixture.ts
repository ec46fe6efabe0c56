import { writeFileSync } from 'node:fs';
import { callOperator } from '../../../src/installation/operator-client.js';
import { CKA, CKK, CKM, CKO } from '../../../src/core/pkcs11.js';
import type {
  OperatorAction,
  OperatorResults,
  TokenStatus,
} from '../../../src/protocol/keyspan/operator.js';
import type { P11Attribute } from '../../../src/protocol/p11/attributes.js';
import { P11_DIALECT, type P11Version } from '../../../src/protocol/p11/wire.js';
import { DaemonFixture, eventually, type FixtureOptions } from '../daemon/daemon-fixture.js';
import { P11Client } from './p11-client.js';
import { template, type OpenedSession } from './p11-fixture.js';

export const PIN = '1234';
export const SO_PIN = '5678';
export const P256 = Buffer.from('06082a8648ce3d030107', 'hex');

/** A daemon with the `softhsm` profile, and applications on its PKCS #11 socket. */
export class SoftHsmFixture implements AsyncDisposable {
  readonly daemon: DaemonFixture;
  readonly options: FixtureOptions;
  readonly #clients: P11Client[] = [];

  private constructor(daemon: DaemonFixture, options: FixtureOptions) {
    this.daemon = daemon;
    this.options = options;
  }

  static async start(options: FixtureOptions = {}, settings = ''): Promise<SoftHsmFixture> {
    const daemon = DaemonFixture.prepare();
    writeFileSync(daemon.home.config, `pkcs11Profile: softhsm\n${settings}`);
    try {
      await daemon.up(options);
      return new SoftHsmFixture(daemon, options);
    } catch (error) {
      await daemon[Symbol.asyncDispose]();
      throw error;
    }
  }

  async restart(profile: 'pkcs11' | 'softhsm'): Promise<void> {
    await this.daemon.down();
    writeFileSync(this.daemon.home.config, `pkcs11Profile: ${profile}\n`);
    await this.daemon.up(this.options);
  }

  operate<A extends OperatorAction>(action: A, params: object = {}): Promise<OperatorResults[A]> {
    return callOperator(this.daemon.home, action, params, 60_000);
  }

  createToken(label = 'test', pin = PIN): Promise<TokenStatus> {
    return this.operate('TokenCreate', { label, pin, soPin: SO_PIN });
  }

  async findToken(slot: number): Promise<TokenStatus | undefined> {
    return (await this.operate('TokenList')).tokens.find((token) => token.slot === slot);
  }

  async connect(offer: P11Version = P11_DIALECT): Promise<P11Client> {
    const client = await P11Client.connect(this.daemon.home.pkcs11Socket, { offer });
    this.#clients.push(client);
    return client;
  }

  /** A new application with one session, logged in unless `pin` is null. */
  async open(slot: number, pin: string | null = PIN): Promise<OpenedSession> {
    const client = await this.connect();
    const session = await client.open(slot);
    if (pin !== null) await client.login(session, pin);
    return { client, slot, session };
  }

  /** A logged-in application on a token of its own. */
  async openNew(): Promise<OpenedSession> {
    return await this.open((await this.createToken()).slot);
  }

  /**
   * Sends a signal to the HSM that serves a token, and waits until it has stopped serving it.
   * @returns the HSM's id
   */
  async signalHost(slot: number, signal: NodeJS.Signals = 'SIGKILL'): Promise<string> {
    const id = (await this.findToken(slot))?.hsm;
    const pid = (await this.daemon.allActive()).find((hsm) => hsm.id === id)?.pid;
    if (!id || !pid) throw new Error('no HSM serves the token');
    process.kill(pid, signal);
    const hasLeft = async (): Promise<true | undefined> =>
      (await this.findToken(slot))?.hsm === null || undefined;
    await eventually(hasLeft, 'the HSM has left the token');
    return id;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const client of this.#clients) await client.close();
    await this.daemon[Symbol.asyncDispose]();
  }
}

type Attributes = Parameters<typeof template>[0];

/** The template of a data object on the token. */
export const dataObject = (label: string, rest: Attributes = {}): P11Attribute[] =>
  template({ [CKA.CLASS]: CKO.DATA, [CKA.TOKEN]: true, [CKA.LABEL]: label, ...rest });

/** Creates an AES key on the token, whose bytes all have this value. */
export const createAes = (
  { client, session }: OpenedSession,
  fill: number,
  rest: Attributes = {},
): Promise<number> =>
  client.create(
    session,
    template({
      [CKA.CLASS]: CKO.SECRET_KEY,
      [CKA.KEY_TYPE]: CKK.AES,
      [CKA.TOKEN]: true,
      [CKA.VALUE]: Buffer.alloc(16, fill),
      ...rest,
    }),
  );

/** Generates a P-256 key pair on the token. */
export const generateEc = (
  { client, session }: OpenedSession,
  rest: Attributes = {},
): Promise<{ publicKey: number; privateKey: number }> =>
  client.generateKeyPair(
    session,
    { type: CKM.EC_KEY_PAIR_GEN },
    {
      publicKey: template({ [CKA.TOKEN]: true, [CKA.EC_PARAMS]: P256 }),
      privateKey: template({ [CKA.TOKEN]: true, ...rest }),
    },
  );

/** The sorted labels of all objects that a session finds. */
export async function findLabels({ client, session }: OpenedSession): Promise<string[]> {
  const found = await client.find(session);
  return await Promise.all(found.map((object) => client.label(session, object)));
}

/** The same labels, sorted. */
export const listLabels = async (user: OpenedSession): Promise<string[]> =>
  (await findLabels(user)).sort();
