// What a stage that stops leaves behind: a command that goes on, and a folder for the next run.
// Its tools are stand-ins that know at most one resource, and refuse every other request.
import { spawnSync } from 'node:child_process';
import { readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const TOOLS = {
  aws: `case $2 in
    get-caller-identity) echo "\${ACCOUNT:-111122223333} arn:aws:iam::111122223333:user/ann" ;;
    "$ANSWERED") echo "$ANSWER" ;;
    *) exit 254 ;;
  esac`,
  jq: 'echo "$ANSWER"',
  'cloudhsm-cli': 'exit 1',
  'configure-cli': 'exit 1',
};
const FINDS_STORE = { ANSWERED: 'describe-custom-key-stores', ANSWER: 'true' };
const FINDS_CLUSTER = { ANSWERED: 'describe-clusters', ANSWER: '1' };
const FINDS_NO_CLUSTER = { ANSWERED: 'describe-clusters', ANSWER: 'null' };
const IDS = 'AWS_REGION=us-east-1 CLUSTER=cluster-old NEW_CLUSTER=cluster-new STORE=cks-shop';
const RUNBOOK = `bash '${packageFile('docs/key-store-runbook.sh')}'`;

/** Runs the command in a new shell, whose variables only steer the stand-ins and end any wait. */
function run(command: string, cwd: string, answers: NodeJS.ProcessEnv): string {
  const tools = temporaryDirectory();
  for (const [name, script] of Object.entries(TOOLS))
    writeFileSync(join(tools, name), `#!/bin/sh\n${script}\n`, { mode: 0o700 });
  const env = { PATH: `${tools}:${process.env['PATH']}`, WAIT_TIMEOUT: '0', ...answers };
  const words = ['-c', `exec 2>&1; ${command}`];
  return spawnSync('bash', words, { cwd, env, encoding: 'utf8' }).stdout;
}

const listCommands = (output: string): string[] =>
  output.match(/^ {2}.*key-store-runbook\.sh .*/gm) ?? [];

/** As bash quotes them. */
const GIVEN = [
  'AWS_PROFILE=my\\ staging',
  'AWS_ENDPOINT_URL=http://127.0.0.1:1',
  'GIVE_UP_KEYS=first\\ second',
  'ACCEPT=third',
  'CLUSTER_CA=my\\ ca.crt',
  'SESSION_TIMEOUT=7',
];

test.each([
  ['before the outage', 'unrelated', 1],
  ['during the outage', 'disconnected-cks-shop', 2],
])('each command after a stop %s keeps the variables, but no password', (_, file, count) => {
  const cwd = temporaryDirectory();
  writeFileSync(join(cwd, file), '');
  const first = `PASSWORD_OF_ADMIN=chosen-by-me ${GIVEN.join(' ')} ${IDS} ${RUNBOOK} move`;
  const commands = listCommands(run(first, cwd, FINDS_STORE));
  expect(commands).toHaveLength(count);
  for (const command of commands) {
    for (const setting of GIVEN) expect(command).toContain(` ${setting} `);
    expect(command).not.toMatch(/chosen-by-me|POLL/);
    expect(listCommands(run(command, cwd, FINDS_STORE))[0]).toBe(command);
  }
});

test('the way back neither goes on to retire, nor confirms a deletion', () => {
  const cwd = temporaryDirectory();
  writeFileSync(join(cwd, 'disconnected-cks-shop'), '');
  const first = `DELETE_CLUSTER=cluster-old ${IDS} ${RUNBOOK} move retire`;
  const [forward, back] = listCommands(run(first, cwd, FINDS_STORE));
  expect(forward).toMatch(/^ {2}CLUSTER=cluster-old .* DELETE_CLUSTER=cluster-old .* move retire$/);
  expect(back).toMatch(/^ {2}CLUSTER=cluster-new NEW_CLUSTER=cluster-old .* move$/);
  expect(back).not.toContain('DELETE_CLUSTER');
});

test.each([
  ['restore', 'is refused', {}],
  ['restore', 'finds no cluster', FINDS_NO_CLUSTER],
  ['move', 'is refused', {}],
])('a first %s that %s leaves the folder empty', (stage, _, answers) => {
  const cwd = temporaryDirectory();
  expect(run(`${IDS} ${RUNBOOK} ${stage}`, cwd, answers)).toContain('Account 111122223333');
  expect(readdirSync(cwd)).toEqual([]);
});

test.each([
  ['restore', 'a cluster', FINDS_CLUSTER],
  ['move', 'a store', FINDS_STORE],
])('a %s that finds %s binds the folder to its account', (stage, _, answers) => {
  const cwd = temporaryDirectory();
  const command = `${IDS} ${RUNBOOK} ${stage}`;
  const refusal = 'This folder belongs to the account 111122223333.';
  run(command, cwd, answers);
  expect(run(command, cwd, answers)).not.toContain(refusal);
  expect(run(command, cwd, { ...answers, ACCOUNT: '444455556666' })).toContain(refusal);
});
