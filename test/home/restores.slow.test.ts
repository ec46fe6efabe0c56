// Saves a home in each state, and puts it back with each program, in each state of its daemon.
// @module-tag linux
// @module-tag rsync
import { execFileSync } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { KMS } from '@aws-sdk/client-kms';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { findHome } from '../../src/home/find-home.js';
import { waitForExit } from '../../src/installation/daemon-process.js';
import { callOperator } from '../../src/installation/operator-client.js';
import { keyspan } from '../support/daemon/command.js';
import { eventually } from '../support/daemon/daemon-fixture.js';
import { Installation } from '../support/daemon/installation.js';
import { sample } from '../support/sample.js';
import { MANY_STEPS } from '../support/step.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

const UP = ['up', '--detach', '--port', '0', '--hsms', '1', '--json'];
const EXIT_MS = 40_000;

/** A stopped home without keys. */
let empty: Installation;

beforeAll(async () => {
  empty = await Installation.up('--port', '0', '--hsms', '1');
  await empty.keyspan('down');
});
afterAll(() => empty[Symbol.asyncDispose]());

const STATES = ['stopped', 'running', 'killed'] as const;
type State = (typeof STATES)[number];

/** The folder `home`, with a ciphertext for each key that it has had. */
class TestHome {
  readonly folder = temporaryDirectory();
  readonly root = join(this.folder, 'home');
  readonly #ciphertexts = new Map<string, Uint8Array>();
  #running: { readonly pids: number[]; readonly kms: KMS } | undefined;

  constructor() {
    onTestFinished(async () => void (await this.keyspan('down')));
  }

  shell(script: string): string {
    const env = { ...process.env, EMPTY: empty.home };
    return execFileSync('sh', ['-ec', script], { cwd: this.folder, env, encoding: 'utf8' });
  }

  keyspan(...words: string[]) {
    return keyspan(words, { home: this.root });
  }

  /** @returns what the command has printed for people */
  async up(): Promise<string> {
    const { code, stdout, stderr } = await this.keyspan(...UP);
    expect(code, stderr).toBe(0);
    const { pid, endpoints, cluster } = JSON.parse(String(stdout));
    const credentials = { accessKeyId: 'test', secretAccessKey: 'test' };
    this.#running = {
      pids: [pid, ...cluster.hsms.map((hsm: { pid: number }) => hsm.pid)],
      kms: new KMS({ endpoint: endpoints.aws, region: 'us-east-1', credentials, maxAttempts: 1 }),
    };
    return stderr;
  }

  async createKey(name: string): Promise<void> {
    if (!this.#running) await this.up();
    const { kms } = this.#running!;
    const KeyId = (await kms.createKey({ Description: name })).KeyMetadata!.KeyId;
    const { CiphertextBlob } = await kms.encrypt({ KeyId, Plaintext: Buffer.from(name) });
    this.#ciphertexts.set(name, CiphertextBlob!);
    const paths = findHome(this.root);
    const isIdle = async () => (await callOperator(paths, 'PendingWork')).clusters.length === 0;
    await eventually(async () => (await isIdle()) || undefined, 'an idle cluster');
    await callOperator(paths, 'AuditHead');
  }

  async enter(state: State): Promise<void> {
    if (state === 'running') return;
    const { pids } = this.#running!;
    this.#running = undefined;
    if (state === 'stopped') await this.keyspan('down');
    else process.kill(pids[0]!, 'SIGKILL');
    for (const pid of pids) expect(await waitForExit(pid, EXIT_MS)).toBe(true);
  }

  /** The names of the keys that the home lists. Each must decrypt its ciphertext. */
  async tryKeys(): Promise<string[]> {
    const { kms } = this.#running!;
    const names: string[] = [];
    for (const { KeyId } of (await kms.listKeys({})).Keys!) {
      const name = (await kms.describeKey({ KeyId })).KeyMetadata!.Description!;
      const { Plaintext } = await kms.decrypt({ CiphertextBlob: this.#ciphertexts.get(name) });
      names.push(String(Buffer.from(Plaintext!)));
    }
    return names.sort();
  }

  listKeptFiles(): string[] {
    const store = join(this.root, 'store');
    const names = readdirSync(store).filter((name) => name.includes('.stale-'));
    return names.map((name) => join(store, name));
  }
}

/** A home with the keys `saved` and `later`, and a copy from before the second in `saved`. */
async function saveAndGoOn(savedWhile: State, state: State): Promise<TestHome> {
  const home = new TestHome();
  home.shell('cp -a "$EMPTY" home');
  await home.createKey('saved');
  await home.enter(savedWhile);
  home.shell('cp -a home saved');
  await home.createKey('later');
  await home.enter(state);
  return home;
}

const RESTORES = {
  tar: 'tar -C saved -cf - . | tar -C home -xf -',
  cp: 'cp -a saved/. home',
  // by default, rsync compares times only to the second
  rsync: 'rsync -a --delete --modify-window=-1 saved/ home',
  'mv of the database': 'mv saved/store/store.db home/store',
  'cp of the database': 'cp saved/store/store.db home/store',
};
type Restore = keyof typeof RESTORES;
type Cell = readonly [savedWhile: State, restore: Restore, state: State];

const CELLS = STATES.flatMap((savedWhile) =>
  (Object.keys(RESTORES) as Restore[]).flatMap((restore) =>
    STATES.map((state): Cell => [savedWhile, restore, state]),
  ),
);
const REGRESSIONS: Cell[] = [
  ['running', 'mv of the database', 'running'],
  ['running', 'mv of the database', 'killed'],
  ['stopped', 'cp', 'killed'],
];
const OTHERS = CELLS.filter((cell) => !REGRESSIONS.some((known) => known.join() === cell.join()));

test.each([...REGRESSIONS, ...sample(OTHERS, 2)])(
  'a home is saved while %s, and put back with %s while its daemon is %s',
  MANY_STEPS,
  async (...cell) => {
    const [savedWhile, restore, state] = cell;
    const home = await saveAndGoOn(savedWhile, state);
    home.shell(`cp -a home/store newest; ${RESTORES[restore]}`);
    await home.up();
    expect(home.listKeptFiles()).toEqual([]);
    // the other programs leave the later key on the token, where it may show the store's age
    const isRefused = String((await home.keyspan('status')).stdout).includes('store adopt');
    expect(restore === 'rsync' && isRefused).toBe(false);
    expect(await home.tryKeys()).toEqual(['saved']);
    if (!restore.endsWith('the database')) return;
    // a stop tells the tokens how new the store is
    expect(isRefused || state !== 'stopped').toBe(true);

    await home.enter('stopped');
    home.shell('rm -r home/store; mv newest home/store');
    await home.up();
    expect(await home.tryKeys()).toEqual(['later', 'saved']);
  },
);
