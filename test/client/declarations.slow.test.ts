// @module-tag long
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
    await kms.createKey({ KeySpec: 'RSA' });
    (await kms.describeKey('k')).KeyStatus;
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
  // the ways to close a client
  closing: `import { KeyspanClient } from 'keyspan';
    await using client = await KeyspanClient.connect();
    await client.close();
    await client.close({ drain: true });
    process.on('SIGINT', () => client.close());
    await client.close({ drain: 'yes' });
    await client.close({ drain: true, force: true });
  `,
  // the only timestamp in a request
  expiry: `import type { KeyspanClient, KmsRequest } from 'keyspan';
    declare const { kms }: KeyspanClient, request: KmsRequest<'ImportKeyMaterial'>;
    declare const either: number | Date;
    await kms.importKeyMaterial(request);
    await kms.importKeyMaterial({ ...request, ValidTo: either });
    await kms.importKeyMaterial({ ...request, ValidTo: 'tomorrow' });
  `,
  // `connect` with URLs, and as a callback
  connecting: `import { KeyspanClient } from 'keyspan';
    declare const url: string, urls: readonly string[];
    const { connect } = KeyspanClient;
    await Promise.all([connect(url), connect(urls), connect([url]), connect(new URL(url))]);
    await Promise.all([connect('wss://a'), connect(process.env['URL']), ...urls.map(connect)]);
    await Promise.resolve({ silenceMs: 1 }).then(connect);
    await connect({ region: 'eu-west-1' });
    await connect(2225);
  `,
  // the shorthand calls and the named types
  forms: `import {
      decryptStream, encryptStream, KeyspanClient, ServiceError,
      type EncryptionContext, type KeyMetadata, type KmsActions, type KmsRequest, type KmsResponse,
    } from 'keyspan';
    declare const client: KeyspanClient;
    const { kms } = client;
    const wanted: KmsRequest<'CreateKey'> = { KeySpec: 'RSA_2048', KeyUsage: 'SIGN_VERIFY' };
    const made: KeyMetadata = await kms.createKey(wanted, { timeoutMs: 1000 });
    const found: KeyMetadata = await kms.describeKey(made.KeyId);
    const state: string = found.KeyState;
    const nothing: void[] = [
      await kms.enableKey(made.KeyId), await kms.disableKey(made.KeyId),
      await kms.rotateKeyOnDemand(made.KeyId), await kms.deleteAlias('alias/a'),
      await kms.createAlias({ name: 'alias/a', targetKeyId: made.KeyId }),
      await kms.updateAlias({ name: 'alias/a', targetKeyId: made.KeyId }),
    ];
    const random = await kms.generateRandom(8);
    const context: EncryptionContext = { a: 'b' };
    const answer = { Plaintext: random, CiphertextBlob: random, KeyId: 'k' };
    const fake: Pick<KmsActions, 'generateDataKey' | 'decrypt'> = {
      generateDataKey: async ({ KeyId }): Promise<KmsResponse<'GenerateDataKey'>> =>
        ({ ...answer, KeyId }),
      decrypt: async ({ CiphertextBlob }: { CiphertextBlob: Uint8Array }) =>
        ({ ...answer, Plaintext: Buffer.from(CiphertextBlob) }),
    };
    decryptStream(fake, encryptStream(fake, process.stdin, { keyId: 'k', context }));
    console.log(state, nothing, ServiceError);
  `,
};

/** Passes results to the next action, and to the web's APIs. */
const RESULTS = `import { decryptStream, encryptStream, joinTokens } from 'keyspan';
  import type { HsmSession, KeyspanClient } from 'keyspan';
  export async function passOn(client: KeyspanClient, session: HsmSession, Message: Buffer) {
    const { kms, readiness } = client;
    const key = await kms.createKey();
    const signed = await kms.sign({ ...key, Message, SigningAlgorithm: 'ECDSA_SHA_256' });
    await kms.verify({ ...signed, Message });
    const tag = await kms.generateMac({ ...key, Message, MacAlgorithm: 'HMAC_SHA_256' });
    await kms.verifyMac({ ...tag, Message });
    await kms.decapsulate(await kms.encapsulate({ ...key, EncapsulationAlgorithm: 'ML_KEM' }));
    for (const entry of (await kms.listKeys()).Keys) await kms.describeKey(entry);
    for (const entry of (await kms.listGrants(key)).Grants) await kms.revokeGrant(entry);
    for (const entry of (await kms.listAliases()).Aliases) await kms.deleteAlias(entry);
    const { CustomKeyStores } = await kms.describeCustomKeyStores();
    for (const entry of CustomKeyStores) await kms.connectCustomKeyStore(entry);
    const { Plaintext } = await kms.decrypt(await kms.generateDataKey({ KeyId: key.KeyId }));
    await crypto.subtle.importKey('raw', Plaintext, 'AES-GCM', false, ['encrypt']);
    const tokens = await session.quorum.generate({ service: 'user' });
    const keys = { payload: '', wrapping: '' };
    const wrapped = await session.wrapKey({ ...keys, mechanism: { name: 'aes-gcm' } });
    const signature = await session.sign({ key: '', mechanism: { name: 'ecdsa' }, data: Message });
    new Blob([signed.Signature, await kms.generateRandom(8), wrapped.data, signature]);
    new Blob([joinTokens(tokens), ...tokens.map(({ token }) => token)]);
    const encrypted = encryptStream(kms, [Message], { keyId: key.KeyId });
    for await (const chunk of decryptStream(kms, encrypted)) new Blob([chunk]);
    return readiness.isReady ? readiness.endpoint : readiness.reason;
  }
`;

test('a CommonJS project has types, and they are those that ES modules get', () => {
  const project = newProject();
  const required = `import { startKeyspan } from 'keyspan/testing';
    export const connect = async () => (await startKeyspan()).client();`;
  const imported = `import type { KeyspanClient } from 'keyspan';
    import { connect } from './required.cjs';
    export const client: KeyspanClient = await connect();`;
  writeFileSync(join(project, 'required.cts'), required);
  writeFileSync(join(project, 'imported.mts'), imported);
  const results = ['results.cts', 'results.mts'];
  for (const name of results) writeFileSync(join(project, name), RESULTS);
  const compiler = packageFile('node_modules/typescript/bin/tsc');
  const options = ['--strict', '--noEmit', '--module', 'node16', '--types', 'node'];
  const args = [compiler, ...options, 'imported.mts', ...results];
  const compiled = spawnSync(process.execPath, args, { cwd: project, encoding: 'utf8' });
  expect(compiled).toMatchObject({ stdout: '', status: 0 });
});

test('the type declarations reject incorrect code and accept correct code', () => {
  expect(errorsIn(PROGRAMS)).toEqual({
    actions: ['12', '13', '14', '15', '16', '17'],
    closing: ['6', '7'],
    clusters: ['8', '9'],
    connecting: ['7', '8'],
    events: ['9', '10'],
    expiry: ['6'],
    forms: [],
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
