// Runs random programs on SoftHSM2 under the check and on AWS's client layout, step by step.
// In CI, cloudhsm-check.slow.test.ts covers the rules.
// @module-tag long
import { execFile, fork, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { inspect, promisify } from 'node:util';
import * as fc from 'fast-check';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { readVariables } from '../../../src/installation/client-variables.js';
import { writeClient } from '../../../src/cloudhsm-client/install.js';
import { CA_FILE, Layout } from '../../../src/cloudhsm-client/layout.js';
import { runTool } from '../../../src/cloudhsm-client/tools.js';
import { packageFile } from '../../../src/core/package-file.js';
import { findModuleLibrary } from '../../../src/core/pkcs11-libraries/module-profile.js';
import type { CheckTarget, Finding } from '../../../src/protocol/keyspan/pkcs11-trace.js';
import { DaemonFixture } from '../../support/daemon/daemon-fixture.js';
import { KeyStoreScene, KMS_PASSWORD } from '../../support/kms/key-store-scene.js';
import { installClient, type InstalledClient } from '../../support/pkcs11/client-layout.js';
import { ModulePrograms } from '../../support/pkcs11/p11-module.js';
import {
  RANDOM_PROGRAMS,
  type RandomProgram,
  type Step,
} from '../../support/pkcs11/random-programs.js';
import { prepareToken } from '../../support/pkcs11/softhsm-programs.js';
import { sampleSize } from '../../support/sample.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';
import { readCheck, startCheck } from '../../support/daemon/records.js';

const SEED = Number(process.env['FUZZ_SEED'] ?? 59);
const PROGRAMS = Number(process.env['FUZZ_PROGRAMS'] ?? sampleSize(50, 100));
const LIBRARY = 'lib/libcloudhsm_pkcs11.so';

interface Outcome {
  readonly error?: string;
  /** the labels of the objects that a search has found */
  readonly found?: string;
}

class Runner implements Disposable {
  readonly #child: ChildProcess;
  readonly #exit = new AbortController();

  constructor(module: string, pin: string, env: object = {}) {
    const options = {
      env: { ...process.env, ...env },
      serialization: 'advanced' as const,
      execArgv: [],
    };
    this.#child = fork(packageFile('test/support/pkcs11/step-runner.cjs'), [module, pin], options);
    this.#child.once('exit', (code, signal) => this.#exit.abort(signal ?? code));
  }

  async perform(step: Step): Promise<Outcome> {
    this.#child.send(step);
    const { signal } = this.#exit;
    const [outcome] = (await once(this.#child, 'message', { signal }).catch(() => {
      throw new Error(`the program ended with ${String(signal.reason)} at ${inspect(step)}`);
    })) as [Outcome];
    return outcome;
  }

  async prepare(steps: readonly Step[]): Promise<void> {
    for (const name of ['start', 'clear']) expect(await this.perform({ do: name })).toEqual({});
    for (const step of steps) await this.perform(step);
  }

  [Symbol.dispose](): void {
    this.#child.kill('SIGKILL');
  }
}

let watching: DaemonFixture;
let plain: DaemonFixture;
let client: InstalledClient;
let scene: KeyStoreScene;
beforeAll(async () => {
  watching = await DaemonFixture.start({ hsms: 1, softhsm: true });
  plain = await DaemonFixture.start({ hsms: 1 });
  client = await installClient(plain);
  await client.configure('pkcs11', '--disable-key-availability-check');
  scene = await KeyStoreScene.open();
});
afterAll(() => Promise.all([watching, plain, scene].map((one) => one[Symbol.asyncDispose]())));

async function openCloudHsm(target: CheckTarget): Promise<Runner> {
  if (target === 'cloudhsm') return new Runner(client.layout.path(LIBRARY), client.pin);
  // the scene's cluster is in FIPS mode
  const { daemon } = scene.account;
  const layout = new Layout(join(daemon.home.root, 'fips'));
  await writeClient(layout, { prefix: layout.prefix, home: daemon.home.root });
  writeFileSync(layout.path(CA_FILE), scene.trustAnchor);
  const words = ['--cluster-id', scene.cluster, '--disable-key-availability-check'];
  expect(await runTool(layout.prefix, 'configure-pkcs11', words)).toBe(0);
  return new Runner(layout.path(LIBRARY), `kmsuser:${KMS_PASSWORD}`);
}

async function listFindings(): Promise<Finding[]> {
  const { findings, notes } = await readCheck(watching.home);
  return [...findings, ...notes].filter(
    ({ kind, outcome }) => kind !== 'token' && outcome !== 'uncertain',
  );
}

interface Comparison {
  readonly target: CheckTarget;
  readonly softHsm: Runner;
  readonly cloudHsm: Runner;
}

/** @returns the rules that explain the first refusal; none if the program passed on both */
async function compare(
  { preparation, steps }: RandomProgram,
  sides: Comparison,
): Promise<string[]> {
  const { target, softHsm, cloudHsm } = sides;
  await Promise.all([softHsm, cloudHsm].map((runner) => runner.prepare(preparation)));
  await startCheck(watching.home, { target });
  let before: Finding[] = [];
  for (const step of [{ do: 'start' }, ...steps]) {
    // a program that SoftHSM2 refuses proves nothing from there on
    const own = await softHsm.perform(step);
    if (own.error) break;
    const [{ error: refusal, found }, all] = await Promise.all([
      cloudHsm.perform(step),
      listFindings(),
    ]);
    const added = all.filter(
      (one) => one.count !== before.find(({ subject }) => subject === one.subject)?.count,
    );
    before = all;
    const place = inspect(
      { seed: SEED, refusal, own, found, step, preparation, steps },
      { depth: 4 },
    );
    if (refusal !== undefined) {
      // a default that differs never explains a refusal by itself
      const reasons = added.filter(
        ({ rule }) => !/^default-(?:extractable|no-use)$|^gcm-zero/.test(rule),
      );
      expect.soft(reasons, `no finding at ${place}`).not.toEqual([]);
      return reasons.map(({ rule }) => rule);
    }
    if (step.do === 'search') {
      const isReported = added.some(({ rule }) => rule === 'default-search');
      expect.soft(isReported, `a search at ${place}`).toBe(found !== own.found);
    }
    const refused = added.filter(({ outcome }) => outcome !== 'different');
    expect
      .soft(
        refused.map(({ subject }) => subject),
        `a false finding at ${place}`,
      )
      .toEqual([]);
  }
  return [];
}

test.for(['cloudhsm', 'cloudhsm-fips'] as const)(
  'the check for %s finds exactly the steps that the client layout refuses',
  { timeout: 600_000 },
  async (target) => {
    const { variables } = await readVariables(watching.home);
    const env = { ...variables, ...prepareToken(temporaryDirectory()) };
    using softHsm = new Runner(findModuleLibrary(), '1234', env);
    using cloudHsm = await openCloudHsm(target);
    const outcomes: string[][] = [];
    for (const program of await fc.sample(RANDOM_PROGRAMS, {
      seed: SEED,
      numRuns: PROGRAMS,
      unbiased: true,
    })) {
      outcomes.push(await compare(program, { target, softHsm, cloudHsm }));
    }
    expect(new Set(outcomes.flat()).size).toBeGreaterThan(10);
    expect(outcomes.filter(({ length }) => length === 0).length).toBeGreaterThan(PROGRAMS / 10);
  },
);

async function runLife(steps: string, side: 'softhsm' | 'layout'): Promise<string> {
  using programs = new ModulePrograms();
  const program = await programs.program('life', { isSanitized: false });
  const { variables } = await readVariables(watching.home);
  const [words, env] =
    side === 'layout'
      ? [[client.layout.path(LIBRARY), client.pin], {}]
      : [[findModuleLibrary(), '1234'], { ...variables, ...prepareToken(temporaryDirectory()) }];
  const options = { env: { ...process.env, ...env } };
  return (await promisify(execFile)(program, [...words, ...steps.split(' ')], options)).stdout;
}

test.for([
  ['fork key', 'fork-login'],
  ['fork open key', 'fork-login'],
  ['token-key fork init', 'fork-login'],
  ['fork login fork key', 'fork-login'],
  ['key fork login init', 'fork-session-key'],
  ['key fork fork start init', 'fork-session-key'],
  ['key detach start init', 'fork-session-key'],
  ['unusable-key fork login init', 'default-use,fork-session-key'],
  ['digest-init fork digest', 'fork-operation'],
  ['token-key init fork login encrypt', 'fork-operation'],
  ['fork digest-init digest', ''],
  ['token-key fork login init encrypt', ''],
  ['token-key detach start init encrypt key init encrypt', ''],
  ['key fork restart key init encrypt', ''],
] as const)('the check and the client layout agree on "%s"', async ([steps, rules]) => {
  await startCheck(watching.home);
  expect(await runLife(steps, 'softhsm')).toBe('');
  expect(
    (await listFindings())
      .map(({ rule }) => rule)
      .toSorted()
      .join(),
  ).toBe(rules);
  expect(await runLife(steps, 'layout')).toBe(rules && `${steps.split(' ').at(-1)}\n`);
});

test.for([
  ['unusable-key close init', 'default-use'],
  ['key init close encrypt-much', 'data-size'],
  ['fork close key', 'fork-login'],
  ['fork login close key init close encrypt', ''],
] as const)('the check keeps its state in "%s"', async ([steps, rules]) => {
  await startCheck(watching.home);
  expect(await runLife(steps, 'softhsm')).toBe('');
  expect((await listFindings()).map(({ rule }) => rule).join()).toBe(rules);
  const { unseen, unchecked } = await readCheck(watching.home);
  expect({ unseen, ...unchecked }).toMatchObject({ unseen: 0, earlierKeys: 0 });
});
