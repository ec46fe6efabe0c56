import { constants, publicEncrypt, randomBytes } from 'node:crypto';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { callOperator } from '../../src/installation/operator-client.js';
import { KeyspanClient } from '../../src/client/client.js';
import { Secrets } from '../../src/cluster/records/secrets.js';
import { pause } from '../../src/core/deadline.js';
import type { Home } from '../../src/core/home-paths.js';
import { findHome } from '../../src/home/find-home.js';
import type { StatusDocument } from '../../src/protocol/keyspan/operator.js';
import { openStore } from '../../src/store/open.js';
import { loadInstallationKey, Sealer } from '../../src/store/sealed.js';
import { cloudhsmCli, keyspan, type Outcome } from '../support/daemon/command.js';
import { eventually } from '../support/daemon/daemon-fixture.js';
import { refused } from '../support/refusal.js';

/** The secrets that must not be found anywhere, keyed by description. */
const marked = new Map<string, Buffer>();
function mark(name: string, secret: string | Buffer): string {
  marked.set(name, Buffer.from(secret));
  return secret.toString();
}

const PASSWORDS = {
  erin: mark('a password', 'Marked-password-of-erin-1'),
  later: mark('a later password', 'Another-marked-one-of-erin'),
  wrong: mark('a wrong password', 'Marked-password-of-nobody'),
  refused: mark('a password that is none', 'Marked:password'),
};
const KEYS = { aes: randomBytes(32), secret: randomBytes(48) };
mark('an AES key', KEYS.aes);
mark('a secret', KEYS.secret);

/**
 * Returns the encodings in which a secret might appear in a file, including base64 at each possible
 * offset within longer content.
 */
function listEncodings(secret: Buffer): Buffer[] {
  const texts = [0, 1, 2].flatMap((begin) => {
    const whole = secret.length - begin - ((secret.length - begin) % 3);
    const inner = secret.subarray(begin, begin + whole);
    return [inner.toString('base64'), inner.toString('base64url')];
  });
  return [secret, ...[...texts, secret.toString('hex')].map((text) => Buffer.from(text))];
}

function found(where: string, content: Buffer): string[] {
  return [...marked]
    .filter(([, secret]) => listEncodings(secret).some((encoded) => content.includes(encoded)))
    .map(([name]) => `${name} in ${where}`);
}

function filesIn(directory: string): string[] {
  return readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name));
}

/** Repeatedly searches for secrets in what every process on the machine exposes in /proc. */
class ProcessWatcher {
  readonly seen = new Set<string>();
  looks = 0;
  #goesOn = true;
  readonly #end: Promise<void>;

  constructor() {
    this.#end = this.#run();
  }

  async #run(): Promise<void> {
    while (this.#goesOn) {
      for (const pid of readdirSync('/proc').filter((name) => /^\d+$/.test(name))) {
        this.#look(`/proc/${pid}/cmdline`);
      }
      this.looks += 1;
      await pause(2);
    }
  }

  #look(path: string): void {
    try {
      for (const one of found(path.replace(/\d+/, 'PID'), readFileSync(path))) this.seen.add(one);
    } catch {
      // the process has exited
    }
  }

  async end(): Promise<void> {
    this.#goesOn = false;
    await this.#end;
  }
}

let home: Home;
let status: StatusDocument;
let watch: ProcessWatcher;

beforeAll(async () => {
  home = findHome(join(mkdtempSync(join(tmpdir(), 'keyspan-secrets-')), 'home'));
  const { code, stderr } = await keyspan(['up', '--detach'], {
    home: home.root,
    // log everything that can be logged
    env: { KEYSPAN_LOG_LEVEL: 'debug' },
  });
  if (code !== 0) throw new Error(stderr);
  watch = new ProcessWatcher();
  status = (await callOperator(home, 'Status')) as StatusDocument;
});
afterAll(async () => {
  await watch?.end();
  await keyspan(['down', '--delete', '--yes'], { home: home.root });
  rmSync(dirname(home.root), { recursive: true, force: true });
});

const pids = (): number[] => [status.pid, ...status.cluster.hsms.map(({ pid }) => pid ?? 0)];

describe('processes', { tags: 'linux' }, () => {
  test('cannot dump core', () => {
    for (const pid of pids()) {
      const limits = readFileSync(`/proc/${pid}/limits`, 'utf8');
      expect(limits).toMatch(/^Max core file size +0 +0 /m);
      expect(readFileSync(`/proc/${pid}/coredump_filter`, 'utf8').trim()).toBe('00000000');
    }
  });

  test('cannot dump core after a restart either', async () => {
    const [hsm] = status.cluster.hsms;
    const id = hsm?.id ?? '';
    await callOperator(home, 'HsmKill', { id });
    await callOperator(home, 'HsmStart', { id });
    const pid = await eventually(async () => {
      const { cluster } = (await callOperator(home, 'Status')) as StatusDocument;
      const one = cluster.hsms.find((other) => other.id === id);
      return one?.state === 'ACTIVE' ? (one.pid ?? undefined) : undefined;
    }, 'the HSM is back');
    expect(readFileSync(`/proc/${pid}/limits`, 'utf8')).toMatch(/^Max core file size +0 +0 /m);
  });
});

test.each([0, 1, 2])('a leaked secret would be found, even in base64', (before) => {
  const content = Buffer.from(`${'x'.repeat(before)}${PASSWORDS.erin} and more`);
  for (const encoding of ['utf8', 'base64', 'base64url', 'hex'] as const) {
    const text = Buffer.from(`a ${content.toString(encoding)}`);
    expect(found('it', text)).toEqual(['a password in it']);
  }
});

/**
 * Works with users and keys through the command line and the library, with both valid and invalid
 * requests.
 */
async function work(): Promise<void> {
  const credentials = await callOperator(home, 'Credentials');
  const { username = '', password = '' } = credentials.admin ?? {};
  mark("the admin's password", password);
  mark("the crypto-user's password", credentials.cryptoUser?.password ?? '');
  const command = (args: string[], input: string, user?: string): Promise<Outcome> =>
    cloudhsmCli(args, {
      home: home.root,
      input: Buffer.from(input),
      env: user === undefined ? {} : { CLOUDHSM_ROLE: 'admin', CLOUDHSM_PIN: user },
    });
  const erin = ['--username', 'erin', '--role', 'crypto-user'];
  const twice = (text: string): string => `${text}\n${text}\n`;
  const admin = `${username}:${password}`;
  const made = await command(['user', 'create', ...erin], twice(PASSWORDS.erin), admin);
  expect(made.code).toBe(0);
  const refusals = [
    await command(['user', 'create', ...erin], twice(PASSWORDS.refused), admin),
    await command(['user', 'list'], '', `${username}:${PASSWORDS.wrong}`),
    await command(['login', ...erin], `${PASSWORDS.wrong}\n`),
  ];
  expect(refusals.map(({ code }) => code)).toEqual([1, 1, 1]);
  const change = ['user', 'change-password', ...erin];
  expect((await command(change, twice(PASSWORDS.later), admin)).code).toBe(0);
  await workInProgram();
}

async function workInProgram(): Promise<void> {
  const read = (path: string): string => readFileSync(path, 'utf8');
  await using client = await KeyspanClient.connect({
    endpoints: status.endpoints.websocket,
    ca: read(home.customerCa),
    certificate: read(home.clientCertificate),
    privateKey: read(home.clientKey),
    subprotocol: 'keyspan.v1.json',
  });
  const user = { username: 'erin', password: PASSWORDS.later };
  await expect(client.session({ ...user, password: PASSWORDS.wrong })).rejects.toThrow(
    refused('HsmCredentialsRefused'),
  );
  // a request that fails validation and contains a password
  const wrong = { password: PASSWORDS.wrong, username: [PASSWORDS.wrong], role: 'admin' };
  await expect(client.call('UserLogin', wrong)).rejects.toThrow(refused('ValidationException'));
  await using session = await client.session(user);
  const pair = await session.generateKeyPair({
    spec: { type: 'rsa', bits: 2_048 },
    publicKey: { label: 'kek', attributes: { wrap: true } },
    privateKey: { label: 'kek', attributes: { unwrap: true } },
  });
  const pem = await session.publicKey(pair.publicKey['key-reference']);
  const padding = constants.RSA_PKCS1_OAEP_PADDING;
  for (const [kind, bytes] of [
    ['aes', KEYS.aes],
    ['generic-secret', KEYS.secret],
  ] as const) {
    const key = await session.unwrapKey({
      wrapping: pair.privateKey['key-reference'],
      mechanism: { name: 'rsa-oaep', hash: 'sha256', mgf: 'sha256' },
      data: publicEncrypt({ key: pem, padding, oaepHash: 'sha256' }, bytes),
      kind,
      key: { label: kind },
    });
    expect(key.attributes['key-length-bytes']).toBe(bytes.length);
  }
}

test('no password or key is shown, logged or stored in plaintext', async () => {
  await work();
  await watch.end();
  // how often it looked depends on the load, but it must have kept looking
  expect(watch.looks).toBeGreaterThan(1);
  expect([...watch.seen]).toEqual([]);
  status = (await callOperator(home, 'Status')) as StatusDocument;
  // the environments that the daemon and the HSMs were started with
  for (const pid of pids()) {
    expect(found('an environment', readFileSync(`/proc/${pid}/environ`))).toEqual([]);
  }
  expect((await keyspan(['down'], { home: home.root })).code).toBe(0);
  // now also search for the tokens' PINs, which only the daemon knows
  const key = await loadInstallationKey({ path: home.installationKey });
  {
    await using store = await openStore({ kind: 'sqlite', directory: home.store });
    const secrets = new Secrets(store, new Sealer(key));
    for (const { id } of status.cluster.hsms) {
      const { soPin, userPin } = await secrets.pins(status.cluster.id as never, id as never);
      mark('the PIN of a token', userPin);
      mark("an officer's PIN", soPin);
    }
  }
  const files = filesIn(home.root);
  expect(files.length).toBeGreaterThan(20);
  const traces = files.flatMap((path) => found(path.slice(home.root.length), readFileSync(path)));
  expect(traces).toEqual([]);
}, 60_000);
