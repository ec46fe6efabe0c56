// @module-tag long
// @module-tag jq
// @module-tag xxd
import { readdirSync } from 'node:fs';
import type { Command } from 'commander';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { callOperator } from '../../src/installation/operator-client.js';
import { buildProgram } from '../../src/cloudhsm-client/cli/program.js';
import { CliSession } from '../../src/cloudhsm-client/cli/session.js';
import { packageFile } from '../../src/core/package-file.js';
import { DaemonFixture } from '../support/daemon/daemon-fixture.js';
import { listCommands, TranscriptPlayer, transcript } from './transcript.js';
import { cloneCluster } from '../support/cluster/cloned-cluster.js';
import { MANY_STEPS, step } from '../support/step.js';

let daemon: DaemonFixture;
let known: Record<string, string>;
beforeAll(async () => {
  daemon = await DaemonFixture.start({ hsms: 2, port: 0 });
  const { admin, cryptoUser } = await callOperator(daemon.home, 'Credentials');
  const { account } = await daemon.status();
  known = { admin: admin?.password ?? '', crypto_user: cryptoUser?.password ?? '', account };
});
afterAll(() => daemon?.[Symbol.asyncDispose]());

async function play(name: string, more: Record<string, string> = {}): Promise<void> {
  using stage = new TranscriptPlayer(daemon.home.root, { ...known, ...more });
  await step(name, () => stage.play(name, transcript(name)));
}

/**
 * The transcripts run one after another on one cluster, so those that require quorum approval come
 * last.
 */
const NAMES = ['users', 'factors', 'keys', 'wrap', 'crypto', 'single', 'policy'];
const LAST = ['key-quorum', 'quorum'];

test('the transcripts run as written', MANY_STEPS, async () => {
  for (const name of NAMES) await play(name);
  const source = (await daemon.status()).cluster.id;
  await play('replicate', { source, destination: await cloneCluster(daemon, ['a', 'b']) });
  for (const name of LAST) await play(name);
});

test('each command has a transcript', () => {
  const names = readdirSync(packageFile('test/scripts/transcripts'));
  expect(names.sort()).toEqual(
    [...NAMES, ...LAST, 'replicate'].map((name) => `${name}.txt`).sort(),
  );
  const typed = names
    .flatMap((name) => listCommands(transcript(name.replace('.txt', ''))))
    .map((words) => words.join(' ').replaceAll(/ --\S+ [^\s-]\S*/g, ''));
  const context = {
    session: new CliSession(),
    terminal: { secret: async () => undefined, question: async () => undefined },
  };
  const program = buildProgram({ context, single: true }, () => undefined);
  const leaves = listLeafCommands(program);
  expect(leaves.length).toBeGreaterThan(60);
  const missing = leaves.filter((leaf) => !typed.some((line) => `${line} `.startsWith(`${leaf} `)));
  expect(missing).toEqual([]);
});

/** The full name of each command that has no subcommands. */
function listLeafCommands(command: Command, words: readonly string[] = []): string[] {
  const below = command.commands.flatMap((one) => listLeafCommands(one, [...words, one.name()]));
  const isGroup = command.commands.length > 0;
  return isGroup ? below : [words.join(' ')];
}
