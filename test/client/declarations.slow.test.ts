import { spawnSync } from 'node:child_process';
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { packageFile } from '../../src/core/package-file.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

/** Creates a project that has only this package, Node's types and `others` installed. */
function newProject(others: readonly string[] = []): string {
  const project = temporaryDirectory();
  mkdirSync(join(project, 'node_modules', '@types'), { recursive: true });
  writeFileSync(join(project, 'package.json'), '{"type": "module"}');
  symlinkSync(packageFile('.'), join(project, 'node_modules', 'keyspan'));
  for (const name of ['@types/node', 'undici-types', ...others]) {
    symlinkSync(packageFile(join('node_modules', name)), join(project, 'node_modules', name));
  }
  return project;
}

/**
 * Compiles the programs. Returns the line numbers of the errors in each program, and any errors in
 * other files.
 */
function errorsIn(programs: Readonly<Record<string, string>>): Record<string, string[]> {
  const project = newProject();
  const files = Object.keys(programs).map((name) => `${name}.ts`);
  for (const [name, text] of Object.entries(programs)) {
    writeFileSync(join(project, `${name}.ts`), text);
  }
  const compiler = packageFile('node_modules/typescript/bin/tsc');
  const options = ['--strict', '--noEmit', '--module', 'nodenext', '--target', 'es2022'];
  const args = [compiler, ...options, '--types', 'node', ...files];
  const { stdout } = spawnSync(process.execPath, args, { cwd: project, encoding: 'utf8' });
  const errors = stdout.split('\n').filter((line) => /^\S/.test(line));
  const findErrorLines = (file: string): string[] =>
    errors.flatMap((error) => (error.startsWith(`${file}(`) ? (/\d+/.exec(error) ?? []) : []));
  const elsewhere = errors.filter((error) => !files.some((file) => error.startsWith(`${file}(`)));
  return {
    ...Object.fromEntries(
      Object.keys(programs).map((name) => [name, findErrorLines(`${name}.ts`)]),
    ),
    elsewhere,
  };
}

/** These are compiled together, because the compiler takes seconds to read the declarations. */
const PROGRAMS = {
  // the parameters and results of each action
  actions: `import { KeyspanClient, type KmsRequest, type KmsResponse } from 'keyspan';
    declare const { kms }: KeyspanClient;
    const request: KmsRequest<'Sign'> = {
      KeyId: 'alias/code', Message: Buffer.from('a'), SigningAlgorithm: 'RSASSA_PSS_SHA_256',
    };
    const { Signature }: KmsResponse<'Sign'> = await kms.sign(request);
    const { SignatureValid } = await kms.verify({ ...request, Signature });
    const answer: [Uint8Array, boolean] = [Signature, SignatureValid];
    const { Grants: [grant] } = await kms.listGrants({ KeyId: 'alias/code' });
    const operations: readonly string[] | undefined = grant?.Operations;
    console.log(answer, operations, (await kms.listKeys()).Keys.length);
    await kms.sign({ ...request, SigningAlgorithm: 'RSA' });
    await kms.sign({ KeyId: 'alias/code' });
    await kms.createKey({ KeyUse: 'SIGN_VERIFY' });
    (await kms.generateMac({ KeyId: 'k', Message: Signature, MacAlgorithm: 'HMAC_SHA_256' })).Max;
  `,
  // the API of a cluster that a test starts
  clusters: `import { startKeyspan, type Keyspan } from 'keyspan/testing';
    const keyspan: Keyspan = await startKeyspan({ hsms: 2, seed: { keys: [] }, clock: '30d' });
    const key: string = keyspan.aws.credentials.accessKeyId;
    await keyspan.fault({ hsm: 'a', operation: 'encrypt', crash: true });
    const { KeyId } = await (await keyspan.client((await keyspan.account()).aws.credentials))
      .kms.createKey();
    const now: Date = await keyspan.clock.advance('30d');
    await keyspan.hsm('a').explode();
    await startKeyspan({ hsm: 2 });
    console.log(key, KeyId, now);
  `,
  // listeners with and without the events' types
  events: `import type { KeyspanClient } from 'keyspan';
    declare const client: KeyspanClient, names: string[];
    await client.subscribe(['cluster'], (_, { activeHsms }) => activeHsms.toFixed());
    await client.subscribe(['hsm', 'cluster'], (event, data) => [event === 'other', data['any']]);
    await client.subscribe(['hsm'], (_: string, data: Record<string, unknown>) => data);
    await client.subscribe(['hsm'], (_, data) => data as { state: 'ACTIVE' });
    await client.subscribe(names, (_, data) => data['state']);
    client.on('disconnect', ({ endpoint, reason }) => endpoint + reason.message);
    await client.subscribe(['hsm'], (_, { state }) => state.toFixed());
    client.on('reconnect', ({ reason }) => reason);
  `,
  closers: `import { KeyspanClient } from 'keyspan';
    declare const client: KeyspanClient;
    const closers: Pick<KeyspanClient, 'close'>[] = [
      { close: (options) => client.close(options) },
      { close: (options) => client.close({ ...options, drain: !options?.drain }) },
      { close: ({ drain = false } = {}) => client.close({ drain }) },
      { close: (...args) => client.close(...args) },
      { close: (...args: Parameters<KeyspanClient['close']>) => client.close(...args) },
      { close: (options: { drain?: boolean } | undefined) => client.close(options) },
    ];
    const close = client.close.bind(client);
    client.close = (options) => close(options);
    process.on('SIGINT', close);
    const onError: (error: Error) => void = close;
    const forcible: { close(force?: boolean): Promise<void> } = client;
    await client.close.call(client, { drain: true });
    await client.close({ drain: true, force: true });
  `,
  // a shutdown that closes the client together with other things
  resources: `import type { Dir } from 'node:fs';
    import type { Server } from 'node:net';
    import type { KeyspanClient } from 'keyspan';
    declare const client: KeyspanClient, overloaded: Dir, withCallback: Server;
    declare const pool: { close(options?: { drain?: boolean; graceMs?: number }): void };
    [client, overloaded].map((resource) => resource.close());
    [overloaded, client, withCallback].map((resource) => resource.close());
    [client, withCallback].map((resource) => resource.close());
    [client, pool].map((resource) => resource.close({ drain: true }));
    const fake: Pick<KeyspanClient, 'close'> = { async close() { console.log(this.close); } };
    [client, fake].map((resource) => resource.close({ drain: true }));
  `,
  // fakes and callbacks, which break if a method's parameter gets a wider type
  fakes: `import type { KeyspanClient, KmsActions, KmsRequest, ServiceError } from 'keyspan';
    declare const client: KeyspanClient, request: KmsRequest<'ImportKeyMaterial'>;
    type Importer = Pick<KmsActions, 'importKeyMaterial'>;
    const expiries: (number | undefined)[] = [];
    const inferred: Importer = {
      importKeyMaterial(given) {
        expiries.push(given.ValidTo);
        return client.kms.importKeyMaterial(given);
      },
    };
    const annotated: Importer = {
      importKeyMaterial: (given: typeof request) => client.kms.importKeyMaterial(given),
    };
    declare const recorded: Parameters<KmsActions['importKeyMaterial']>[0];
    expiries.push(recorded.ValidTo);
    declare const either: number | Date;
    await client.kms.importKeyMaterial({ ...request, ValidTo: either });
    await client.kms.importKeyMaterial({ ...request, ValidTo: 'tomorrow' });
    const close = client.close.bind(client);
    await Promise.resolve('done').then(close);
    await Promise.resolve().then(close);
    await close({ drain: true } satisfies Parameters<typeof close>[0]);
    await close({ drain: 'yes' });
    const closers: Pick<KeyspanClient, 'close'>[] = [
      { close: async () => undefined },
      { close: async (options?: { drain?: boolean }) => void options },
    ];
    const error: ServiceError = { name: 'ServiceError', code: 'DisabledException', message: '' };
    type Listener = (event: string, data: Readonly<Record<string, unknown>>) => void;
    const listeners: Listener[] = [];
    const subscribers: Pick<KeyspanClient, 'subscribe'>[] = [
      { subscribe: (names: readonly string[], hear: Listener) => client.subscribe(names, hear) },
      {
        subscribe(names, listener) {
          listeners.push(listener);
          listener('hsm', { state: 'KILLED' });
          return client.subscribe(names, listener);
        },
      },
    ];
    console.log(inferred, annotated, closers, error, subscribers);
  `,
  // `connect` with URLs, as a callback, and replaced by fakes that know only its options
  connecting: `import { KeyspanClient, type ClientOptions, type EnvironmentOptions } from 'keyspan';
    declare const url: string, urls: readonly string[], client: KeyspanClient;
    type Options = ClientOptions | EnvironmentOptions;
    const { connect } = KeyspanClient;
    await Promise.all([connect(url), connect(urls), connect([url]), connect(new URL(url))]);
    await Promise.all([connect('wss://a'), connect(process.env['URL']), ...urls.map(connect)]);
    await Promise.resolve({ silenceMs: 1 }).then(connect);
    const seen: (Options | undefined)[] = [];
    const fakes: (typeof connect)[] = [
      async (options?: Options) => (seen.push(options), client),
      async (options) => (seen.push(options, { ca: options?.ca ?? '' }), client),
      async (options) => connect({ ...options, silenceMs: 1 }),
    ];
    declare const recorded: Parameters<typeof connect>[0];
    seen.push(recorded);
    console.log(fakes, recorded?.endpoints?.length);
    await connect({ region: 'eu-west-1' });
    await connect(2225);
  `,
  // the shorthand calls and the named types
  forms: `import {
      decryptStream, encryptStream, KeyspanClient, ServiceError,
      type AliasEntry, type CreateKeyRequest, type DecryptRequest, type DecryptResponse,
      type EncryptionContext, type EncryptRequest, type EncryptResponse, type KeyMetadata,
      type GenerateDataKeyRequest, type GenerateDataKeyResponse, type KmsActions,
      type ListAliasesResponse, type ListKeysResponse, type ListRequest, type ReEncryptRequest,
      type ReEncryptResponse,
    } from 'keyspan';
    declare const client: KeyspanClient;
    const { kms } = client;
    const settings: { spec: string; usage: string } = { spec: 'RSA_2048', usage: 'SIGN_VERIFY' };
    const wanted: CreateKeyRequest = { KeySpec: settings.spec, KeyUsage: settings.usage };
    const made: KeyMetadata = await kms.createKey(wanted, { timeoutMs: 1000 });
    const found: KeyMetadata = await kms.describeKey(made.KeyId);
    const state: string = found.KeyState;
    const other: unknown = found['Anything'];
    const nothing: void[] = [
      await kms.enableKey(made.KeyId), await kms.disableKey(made.KeyId),
      await kms.rotateKeyOnDemand(made.KeyId), await kms.deleteAlias('alias/a'),
      await kms.createAlias({ name: 'alias/a', targetKeyId: made.KeyId }),
      await kms.updateAlias({ name: 'alias/a', targetKeyId: made.KeyId }),
    ];
    const random: Uint8Array = await kms.generateRandom(8);
    const context: EncryptionContext = { a: 'b' };
    const sealing: EncryptRequest = { KeyId: 'k', Plaintext: random, EncryptionContext: context };
    const sealed: EncryptResponse = await kms.encrypt(sealing);
    const opening: DecryptRequest = { CiphertextBlob: sealed.CiphertextBlob };
    const opened: DecryptResponse = await kms.decrypt(opening);
    const moving: ReEncryptRequest = { ...opening, DestinationKeyId: 'k' };
    const moved: ReEncryptResponse = await kms.reEncrypt(moving);
    const asking: GenerateDataKeyRequest = { KeyId: 'k', KeySpec: 'AES_256' };
    const page: ListRequest = { Limit: 5 };
    const keys: ListKeysResponse = await kms.listKeys(page);
    const aliases: ListAliasesResponse = await kms.listAliases({ ...page, KeyId: 'k' });
    const alias: AliasEntry | undefined = aliases.Aliases[0];
    const answer = { Plaintext: random, CiphertextBlob: random, KeyId: 'k' };
    const fake: Pick<KmsActions, 'generateDataKey' | 'decrypt'> = {
      generateDataKey: async ({ KeyId }: { KeyId: string }): Promise<GenerateDataKeyResponse> =>
        ({ ...answer, KeyId }),
      decrypt: async ({ CiphertextBlob }: { CiphertextBlob: Uint8Array }) =>
        ({ ...answer, Plaintext: CiphertextBlob }),
    };
    decryptStream(fake, encryptStream(fake, process.stdin, { keyId: 'k', context }));
    console.log(state, other, nothing, opened, moved, asking, keys, alias, ServiceError);
  `,
};

test('a CommonJS project has types, and they are those that ES modules get', () => {
  const project = newProject();
  const required = `import { startKeyspan } from 'keyspan/testing';
    export const connect = async () => (await startKeyspan()).client();`;
  const imported = `import type { KeyspanClient } from 'keyspan';
    import { connect } from './required.cjs';
    export const client: KeyspanClient = await connect();`;
  writeFileSync(join(project, 'required.cts'), required);
  writeFileSync(join(project, 'imported.mts'), imported);
  const compiler = packageFile('node_modules/typescript/bin/tsc');
  const options = ['--strict', '--noEmit', '--module', 'node16', '--types', 'node'];
  const args = [compiler, ...options, 'imported.mts'];
  const compiled = spawnSync(process.execPath, args, { cwd: project, encoding: 'utf8' });
  expect(compiled).toMatchObject({ stdout: '', status: 0 });
});

test('the type declarations reject incorrect code and accept correct code', () => {
  expect(errorsIn(PROGRAMS)).toEqual({
    actions: ['12', '13', '14', '15'],
    closers: ['17'],
    clusters: ['8', '9'],
    connecting: ['17', '18'],
    events: ['9', '10'],
    fakes: ['18', '23'],
    forms: [],
    resources: [],
    elsewhere: [],
  });
});

/** Passes what Keyspan returns to other libraries and back to Keyspan, as applications do. */
const APPLICATION = `import { CloudHSMV2Client } from '@aws-sdk/client-cloudhsm-v2';
  import { KMSClient } from '@aws-sdk/client-kms';
  import { S3Client } from '@aws-sdk/client-s3';
  import { KeyspanClient } from 'keyspan';
  import { startKeyspan } from 'keyspan/testing';
  import { test as base } from 'keyspan/vitest';
  import { keyspan as plugin } from 'keyspan/vitest/config';
  import { defineConfig } from 'vitest/config';

  export default defineConfig({ plugins: [plugin({ hsms: 2 })] });
  export const test = base.extend<{ kms: KMSClient }>({
    kms: ({ keyspanAccount }, use) => use(new KMSClient(keyspanAccount.aws)),
  });
  export const keyspan = await startKeyspan();
  export const { credentials } = keyspan.aws;
  const sdk = new KMSClient(keyspan.aws);
  new S3Client({ ...(await keyspan.account()).aws, forcePathStyle: true });
  new CloudHSMV2Client((await keyspan.as('role/backend')).aws);
  await KeyspanClient.connect({ credentials: sdk.config.credentials });
  await KeyspanClient.connect(keyspan.endpoints.websocket);
  const client = await keyspan.client();
  new KMSClient(client.awsConfig);
  new KMSClient({ ...client.awsConfig, maxAttempts: 5 });
  const material = { KeyId: 'k', ImportToken: Buffer.of(), EncryptedKeyMaterial: Buffer.of() };
  await client.kms.importKeyMaterial({ ...material, ValidTo: new Date() });
  declare const sessionToken: string | undefined;
  const { kms } = await keyspan.client({ ...credentials, sessionToken });
  await kms.listKeys({ Marker: (await kms.listKeys()).NextMarker });
  await kms.listAliases({ Marker: (await kms.listAliases()).NextMarker });
  await kms.listGrants({ KeyId: 'k', Marker: (await kms.listGrants({ KeyId: 'k' })).NextMarker });
  await keyspan.restore(await keyspan.snapshot());
`;

test('every export of the package compiles with the options of tsc --init', () => {
  const project = newProject(['@aws-sdk', 'vitest']);
  const compile = (...args: string[]) =>
    spawnSync(process.execPath, [packageFile('node_modules/typescript/bin/tsc'), ...args], {
      cwd: project,
      encoding: 'utf8',
    });
  const { exports } = JSON.parse(readFileSync(packageFile('package.json'), 'utf8'));
  const entries = Object.keys(exports)
    .filter((path) => !path.endsWith('.json'))
    .map((path, index) => `export * as entry${index} from '${join('keyspan', path)}';`);
  writeFileSync(join(project, 'entries.ts'), entries.join('\n'));
  writeFileSync(join(project, 'application.ts'), APPLICATION);
  writeFileSync(join(project, 'forms.ts'), PROGRAMS.forms);
  expect(compile('--init').status).toBe(0);
  expect(compile()).toMatchObject({ stdout: '', status: 0 });

  // skipLibCheck would hide an error in Keyspan's declarations, and turn the type into `any`
  const errors = compile('--skipLibCheck', 'false', '--noEmit').stdout.split('\n');
  const isOurs = (error: string): boolean =>
    /^\S/.test(error) && !/^[^(]*node_modules\/(?!keyspan)/.test(error);
  expect(errors.filter(isOurs)).toEqual([]);
});
