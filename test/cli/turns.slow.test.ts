import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { expect, onTestFinished, test, vi } from 'vitest';
import { AwsSteps } from '../../src/cli/clusters/aws-steps.js';
import { Turns } from '../../src/cli/turns.js';
import { LIMITS } from '../../src/core/limits.js';
import { EXIT } from '../../src/terminal/output.js';
import { eventually } from '../support/daemon/daemon-fixture.js';
import { useCommands } from '../support/daemon/everyday.js';
import { testedFile, testedNode } from '../support/daemon/tested-copy.js';
import { HoldPoint } from '../support/faults/hold-point.js';
import { step } from '../support/step.js';

const { home, path, text, json } = useCommands();

type Subject = Parameters<Turns['take']>;

/** Starts a command in a process of its own. Its input stays open, so a prompt holds it. */
function start(line: string) {
  const args = [testedFile('dist/cli/keyspan.cjs'), ...line.split(' ')];
  const env = { ...process.env, KEYSPAN_HOME: home };
  const child = spawn(testedNode(), args, { env, stdio: ['pipe', 'ignore', 'pipe'] });
  onTestFinished(() => void child.kill('SIGKILL'));
  let stderr = '';
  child.stderr.on('data', (chunk: Buffer) => (stderr += chunk.toString()));
  const isWaiting = async () => stderr.includes('Waiting for another command') || undefined;
  return {
    child,
    ended: once(child, 'close').then(([code]) => ({ code: code as number | null, stderr })),
    waits: () => eventually(isWaiting, `${line} waits for its turn`),
  };
}

/**
 * Lets the commands get as far as their turn, and then releases them together.
 * @returns their exit codes, sorted
 */
async function race(subject: Subject, ...lines: string[]): Promise<number[]> {
  const turns = new Turns({ home });
  await turns.take(...subject);
  const commands = lines.map(start);
  try {
    await Promise.all(commands.map(({ waits }) => waits()));
  } finally {
    await turns[Symbol.asyncDispose]();
  }
  const outcomes = await Promise.all(commands.map(({ ended }) => ended));
  return outcomes.map(({ code }) => Number(code)).sort((a, b) => a - b);
}

/** Runs a command with an empty input, and returns the first thing that it says. */
async function readFirstMessage(line: string): Promise<string> {
  const { child } = start(line);
  child.stdin.end();
  return String(await once(child.stderr, 'data'));
}

const waitUntilTaken = (...[kind, name = '']: Subject) =>
  eventually(async () => {
    const isTaken = await new Turns({ home }).findTaken(kind);
    return isTaken(name) || undefined;
  }, `a command has ${name}`);

const countClusters = async (): Promise<number> => (await json('cluster list')).length;

test.each(['create', 'import'])('two `key %s` with one alias create one key', async (verb) => {
  writeFileSync(path('material'), randomBytes(32).toString('hex'));
  const file = verb === 'import' ? ` ${path('material')}` : '';
  const line = `key ${verb}${file} --alias ${verb}`;
  const before = (await json('key list')).length;
  expect(await race(['alias', `alias/${verb}`], line, line)).toEqual([0, EXIT.refused]);
  expect(await json('key list')).toHaveLength(before + 1);
});

test('two `key policy` keep both changes', async () => {
  const { arn } = await json('key create');
  const accounts = ['444455556666', '777788889999'];
  const lines = accounts.map((account) => `key policy ${arn} --user ${account}`);
  expect(await race(['key', arn], ...lines)).toEqual([0, 0]);
  const policy = await text(`key policy ${arn}`);
  for (const account of accounts) expect(policy).toContain(account);
});

test('`key policy` reads its file before it takes its turn', async () => {
  const { arn } = await json('key create');
  await using turns = new Turns({ home });
  await turns.take('key', arn);
  const line = `key policy ${arn} ${path('missing.json')}`;
  expect(await readFirstMessage(line)).toContain('missing.json');
});

test('more aliases than a turn can name are left for KMS to refuse', async () => {
  const names = Array.from({ length: LIMITS.turn_subjects_max + 1 }, (_, at) => `many-${at}`);
  const { stderr } = await start(`key create --alias ${names.join(' --alias ')}`).ended;
  expect(stderr).toContain('LimitExceededException');
});

test('commands for key stores and clusters take turns', async () => {
  const repair = 'key-store connect ours --reset-password';
  const before = await countClusters();
  let spare = '';
  // an admin that a new cluster would lack makes the command refuse instead of building one
  const expectNoFreeCluster = async (): Promise<void> => {
    const command = start('key-store create third --admin other');
    command.child.stdin.end();
    expect((await command.ended).stderr).toContain('No cluster is free');
  };

  await step('a name that KMS refuses builds no cluster', async () => {
    const { code } = await start(`key-store create ${'n'.repeat(257)}`).ended;
    expect(code).toBe(EXIT.refused);
    expect(await countClusters()).toBe(before);
  });

  await step('two creations with one name build one cluster', async () => {
    const line = 'key-store create ours';
    expect(await race(['key store', 'ours'], line, line)).toEqual([0, EXIT.usage]);
    expect(await countClusters()).toBe(before + 1);
  });

  await step('two repairs leave a store that works', async () => {
    expect(await race(['key store', 'ours'], repair, repair)).toEqual([0, 0]);
    await text('key create --key-store ours');
  });

  await step('a repair gets its password before its turn, which the sender may need', async () => {
    await using turns = new Turns({ home });
    await turns.take('key store', 'ours');
    expect(await readFirstMessage(`${repair} --admin other`)).toContain('No password was given');
    const withFile = `key-store connect ours --password-file ${path('missing')}`;
    expect(await readFirstMessage(withFile)).toContain(path('missing'));
  });

  await step('a cluster that is being built is not unused, although it is active', async () => {
    const secondHsm = new HoldPoint();
    let hsms = 0;
    const spy = vi.spyOn(AwsSteps.prototype, 'cloudHsm');
    onTestFinished(() => spy.mockRestore());
    spy.mockImplementation(async function (this: AwsSteps, action, params) {
      if (action === 'CreateHsm' && ++hsms === 2) await secondHsm.wait();
      return await this.callCloudHsm(action, params);
    });
    const building = text('cluster create --initialize');
    await secondHsm.reached;
    await expectNoFreeCluster().finally(() => secondHsm.release());
    spare = await building;
    spy.mockRestore();
  });

  await step('nor is a cluster that another command has chosen', async () => {
    const chooser = start('key-store create theirs --admin other');
    await waitUntilTaken('cluster', spare);
    await expectNoFreeCluster();
    chooser.child.stdin.end();
    await chooser.ended;
  });

  await step('a command holds up only its own store, and only until it is killed', async () => {
    // it takes the store's turn, and then waits for that of the cluster
    const { cluster } = await json('key-store show ours');
    await using turns = new Turns({ home });
    await turns.take('cluster', cluster);
    const stuck = start(`key-store connect ours --cluster ${cluster}`);
    await stuck.waits();
    const next = start(repair);
    await next.waits();
    expect(await json('key-store create theirs')).toMatchObject({ cluster: spare });
    expect(next.child.exitCode).toBeNull();
    stuck.child.kill('SIGKILL');
    expect(await next.ended).toMatchObject({ code: 0 });
    await text('key create --key-store ours');
  });

  await step('two deletions delete a cluster, and leave its backup', async () => {
    const line = `cluster delete ${spare} --yes`;
    const outcomes = await Promise.all([start(line).ended, start(line).ended]);
    expect(outcomes.map(({ code }) => code)).toContain(0);
    expect(await countClusters()).toBe(before + 1);
    expect(await json('backup list')).toContainEqual(expect.objectContaining({ cluster: spare }));
  });

  await step('two `cluster create` build a cluster each', async () => {
    const outcomes = await Promise.all([1, 2].map(() => start('cluster create').ended));
    expect(outcomes).toMatchObject([{ code: 0 }, { code: 0 }]);
    expect(await countClusters()).toBe(before + 3);
  });
}, 240_000);
