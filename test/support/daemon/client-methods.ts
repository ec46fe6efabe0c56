// The table of the client library's public methods, and the states in which they can be called.
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { KMS } from '@aws-sdk/client-kms';
import { onTestFinished, vi } from 'vitest';
import * as library from '../../../src/client/client.js';
import { sealEnvelope } from '../../../src/client/envelope/envelope.js';
import { KMS_SCHEMAS } from '../../../src/protocol/aws/kms.js';
import type { TlsFiles } from '../cryptography/tls-files.js';
import { temporaryDirectory } from '../temporary-directory.js';
import { FakeEni, type Arrival, type Behaviour } from './fake-daemon.js';

export const STATES = ['connected', 'reconnecting', 'logging in again', 'closed'] as const;
export type State = (typeof STATES)[number];

const DATA_KEY = Buffer.alloc(32, 7);
const ENVELOPE = await buffer(
  sealEnvelope(
    Readable.from([Buffer.from('text')]),
    { encryptedDataKey: DATA_KEY, context: {} },
    DATA_KEY,
  ),
);
const BLOB_FIELDS = Object.values(KMS_SCHEMAS)
  .flatMap(({ response }) => Object.entries(response))
  .filter(([, { kind }]) => kind === 'blob')
  .map(([name]) => name);
/** has the fields that any method expects */
const RESULT = {
  ...Object.fromEntries([...BLOB_FIELDS, 'signature', 'data'].map((name) => [name, DATA_KEY])),
  tokens: [{ hsm: 'a', token: DATA_KEY }],
};

/** The arguments of one call. The fake daemon accepts the same request for every action. */
export class Arguments {
  readonly context = { tenant: 'original' };
  readonly events = ['original'];
  readonly request = {
    username: 'alice',
    password: 'original',
    keyId: 'original',
    data: Buffer.from('original'),
    context: this.context,
    approval: { data: Buffer.from('original') },
  };
  readonly kmsRequest = { KeyId: 'original', Plaintext: this.request.data };
  readonly login = { username: 'alice', password: 'original' };
  readonly settings = { keyId: 'original', context: this.context };
  readonly subscription = {};
  /** those of the methods that do not accept `options` */
  readonly otherOptions = [this.login, this.settings, this.subscription];
  readonly options: { timeoutMs?: number; token?: string };

  constructor(options: { timeoutMs?: number }) {
    this.options = { ...options };
  }

  /** Removes the fields that an action would refuse. */
  fitKmsRequest(fields: object): object {
    for (const name of Object.keys(this.kmsRequest))
      if (!(name in fields)) Reflect.deleteProperty(this.kmsRequest, name);
    return this.kmsRequest;
  }

  tamper(): void {
    this.context.tenant = this.events[0] = this.options.token = 'tampered';
    Object.assign(this.request, { password: 'tampered', keyId: 'tampered', cluster: 'tampered' });
    this.kmsRequest.KeyId = this.login.password = this.settings.keyId = 'tampered';
    this.request.data.write('tampered');
    this.request.approval.data.write('tampered');
  }
}

type Method = (world: World, args: Arguments) => Promise<unknown>;

const invoke = (target: object, name: string, ...args: unknown[]): Promise<unknown> =>
  Reflect.apply(Reflect.get(target, name), target, args);

/** @param choose gives the arguments before the options */
function group(
  owner: 'client' | 'kms' | 'session' | 'quorum',
  names: string,
  choose: (world: World, args: Arguments) => unknown[],
): Record<string, Method> {
  const rows = names
    .split(' ')
    .map((name): [string, Method] => [
      `${owner}.${name}`,
      (world, args) => invoke(world[owner], name, ...choose(world, args), args.options),
    ]);
  return Object.fromEntries(rows);
}

const request = (_: World, args: Arguments): unknown[] => [args.request];
/** One function builds all of these methods, so the table takes them from the actions. */
const KMS_METHODS = Object.entries(KMS_SCHEMAS).flatMap(([action, schema]) => {
  const name = action.replace(/^./, (first) => first.toLowerCase());
  return Object.entries(group('kms', name, (_, args) => [args.fitKmsRequest(schema.request)]));
});

/** The methods that accept `timeoutMs`. */
export const WITH_OPTIONS: Record<string, Method> = {
  ...group('client', 'call', (_, args) => ['Encrypt', args.request]),
  ...group('client', 'users hsmInfo', () => [undefined]),
  ...Object.fromEntries(KMS_METHODS),
  ...group('session', 'find generateKey generateKeyPair importKey wrapKey unwrapKey', request),
  ...group('session', 'sign verify setAttribute share unshare', request),
  ...group('session', 'createUser deleteUser changePassword changeMfa changeQuorum', request),
  ...group('session', 'publicKey deleteKey', () => ['0x1']),
  ...group('session', 'listUsers', () => []),
  ...group('session', 'replicateKey', ({ session }) => ['0x1', session]),
  ...group('session', 'replicateUser', ({ session }, args) => [args.request, session]),
  ...group('quorum', 'generate setValue', request),
  ...group('quorum', 'list values', () => []),
  ...group('quorum', 'delete', () => ['user']),
  'session.logout': ({ spare }, { options }) => spare.logout(options),
  'client.awsConfig': ({ client }, { options }) =>
    new KMS({ ...client.awsConfig, maxAttempts: 1 }).listKeys(
      {},
      { requestTimeout: options.timeoutMs ?? 0 },
    ),
};

function prepareFiles(): [input: string, output: string] {
  const input = join(temporaryDirectory(), 'input');
  writeFileSync(input, ENVELOPE);
  return [input, `${input}.out`];
}

export const METHODS: Record<string, Method> = {
  ...WITH_OPTIONS,
  'client.session': ({ client }, args) => client.session(args.login),
  'client.subscribe': ({ client }, { events, subscription }) =>
    client.subscribe(events, () => undefined, subscription),
  encryptStream: ({ kms }, args) =>
    buffer(library.encryptStream(kms, Readable.from([Buffer.from('text')]), args.settings)).then(
      String,
    ),
  decryptStream: ({ kms }, args) =>
    buffer(library.decryptStream(kms, Readable.from([ENVELOPE]), args.settings)).then(String),
  encryptFile: ({ kms }, args) => library.encryptFile(kms, ...prepareFiles(), args.settings),
  decryptFile: ({ kms }, args) => library.decryptFile(kms, ...prepareFiles(), args.settings),
};

/** The other public names, and why the table has no row for them. */
export const NOT_CALLS = {
  'client.close': 'leads to the state "closed"',
  'client.dispose': 'calls close',
  'client.endpoint': 'sends nothing',
  'client.readiness': 'sends nothing',
  'session.dispose': 'calls logout',
  'KeyspanClient.connect': 'comes before any state, and has tests of its own',
  'HsmSession.open': 'is client.session',
  findCluster: 'needs no client',
  joinTokens: 'sends nothing',
};

const formatKey = (key: string | symbol): string =>
  key === Symbol.asyncDispose ? 'dispose' : String(key);

const listFunctions = (owner: string, target: object): string[] =>
  Reflect.ownKeys(target)
    .filter((key) => key !== 'constructor')
    .filter((key) => {
      const descriptor = Object.getOwnPropertyDescriptor(target, key);
      return descriptor?.get !== undefined || typeof descriptor?.value === 'function';
    })
    .map((key) => owner + formatKey(key));

/** A client with two HSM sessions, and its fake daemon. */
export class World {
  readonly eni: FakeEni;
  client!: library.KeyspanClient;
  session!: library.HsmSession;
  /** for `logout`, which would end the other session's calls */
  spare!: library.HsmSession;
  /** handles each request whose login is valid */
  respond: Behaviour = (arrival) => this.answer(arrival);
  readonly #logins = new Set<unknown>();
  #loginCount = 0;

  private constructor(files: TlsFiles) {
    this.eni = new FakeEni(files, (arrival) => {
      const { action, params } = arrival.request;
      const named = [params['session'], params['destination']];
      const hasEnded = named.some((id) => id !== undefined && !this.#logins.has(id));
      if (hasEnded && action !== 'UserLogout') arrival.refuse('HsmNotLoggedIn');
      else this.respond(arrival);
    });
  }

  static async start(files: TlsFiles, options: object = {}): Promise<World> {
    const world = new World(files);
    const { endpoint } = await world.eni.listen();
    const client = await library.KeyspanClient.connect({
      endpoints: [endpoint],
      ca: files.ca,
      ...files.client,
      requestTimeoutMs: Infinity,
      silenceMs: 600_000,
      ...options,
    });
    onTestFinished(() => client.close().then(() => world.eni.stop()));
    // on a busy machine, a short `requestTimeoutMs` may need several attempts
    const logIn = () =>
      vi.waitFor(() => client.session({ username: 'alice', password: 'original' }), 30_000);
    return Object.assign(world, { client, session: await logIn(), spare: await logIn() });
  }

  get kms(): library.KmsActions {
    return this.client.kms;
  }

  get quorum(): library.HsmQuorum {
    return this.session.quorum;
  }

  answer({ request: { action }, answer }: Arrival): void {
    if (action !== 'UserLogin') return answer(RESULT);
    const session = `login-${(this.#loginCount += 1)}`;
    this.#logins.add(session);
    answer({ session });
  }

  async enter(state: State): Promise<void> {
    if (state === 'closed') await this.client.close();
    if (state === 'logging in again') this.#logins.clear();
    if (state === 'reconnecting')
      await Promise.all([once(this.client, 'disconnect'), this.eni.stop()]);
  }

  /** Lets the calls of a state go on. */
  async recover(state: State): Promise<void> {
    if (state === 'reconnecting') await this.eni.listen();
  }

  /** Finds the public methods in the product itself. */
  listPublicNames(): string[] {
    const { client, kms, session, quorum } = this;
    const ofInstances = Object.entries({ client, session, quorum }).flatMap(([owner, instance]) =>
      [instance, Object.getPrototypeOf(instance)].flatMap((part) =>
        listFunctions(`${owner}.`, part),
      ),
    );
    const ofModule = Object.entries(library).flatMap(([name, value]) =>
      /^[A-Z]/.test(name) ? listFunctions(`${name}.`, value) : name,
    );
    return [...ofInstances, ...listFunctions('kms.', kms), ...ofModule];
  }
}
