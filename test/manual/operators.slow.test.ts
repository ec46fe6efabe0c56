// In CI, test/cli/clusters and test/cloudhsm-client cover these commands.
// @module-tag long
// @module-tag jq
// @module-tag aws-cli
import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { promisify } from 'node:util';
import { describe, expect, test } from 'vitest';
import { callOperator } from '../../src/installation/operator-client.js';
import { packageFile } from '../../src/core/package-file.js';
import type { Home } from '../../src/core/home-paths.js';
import { awsCli } from '../support/aws/aws-cli.js';
import { keyspan } from '../support/daemon/command.js';
import { CloudHsmAccount } from '../support/aws/cloudhsm-account.js';
import { DaemonFixture } from '../support/daemon/daemon-fixture.js';
import { outputIn } from '../support/programs/installed-project.js';
import { withoutNpm } from '../support/manual/manual-examples.js';
import { temporaryDirectory } from '../support/temporary-directory.js';
import { expectWalkthrough } from '../support/manual/walkthrough.js';
import { MANY_STEPS } from '../support/step.js';

const run = promisify(execFile);
const SCRIPT = packageFile('docs/operators.sh');

/** Runs bash with `args` as an operator would after typing `eval "$(keyspan env)"`. */
async function operate(home: Home, env: object, args: readonly string[]): Promise<string> {
  const { stdout: printed } = await keyspan(['env', '--json'], { home: home.root });
  const variables = JSON.parse(printed.toString()) as Record<string, string>;
  // the script finds Keyspan's programs without help from the PATH
  const PATH = `${await awsCli()}:${process.env['PATH']}`;
  const all = { ...process.env, PATH, ...variables, ...env };
  const options = { cwd: temporaryDirectory(), env: all };
  const { stdout } = await run('bash', args, options);
  return stdout;
}

/** Strings that must appear in the output, in this order. */
const MARKS = [
  '# Create two crypto-users',
  'bob\tcrypto-user\tfull',
  'Verified OK',
  '# Alice unshares the key',
  // the attempt to wrap with an untrusted key
  '"error_code": 1',
  'Successfully replicated key',
  '# Repeat the command to repair the user',
  '"user": 2',
  'Quorum approval is required for this operation',
  '# Done',
];

function expectAll(output: string): void {
  let at = 0;
  for (const mark of MARKS) {
    const found = output.indexOf(mark, at);
    expect(found, `${mark} in\n${output}`).toBeGreaterThanOrEqual(0);
    at = found;
  }
}

describe("the operator's walkthrough", () => {
  test('uses the cluster that `up` created, and its admin, by default', async () => {
    await using daemon = await DaemonFixture.start({ hsms: 2, port: 0 });
    // the rest is the same for every cluster
    const [first = ''] = readFileSync(SCRIPT, 'utf8').split(/^say 'Alice creates a key/m);
    const script = first.replace('${BASH_SOURCE[0]}', SCRIPT);
    expect(await operate(daemon.home, {}, ['-c', script])).toContain('bob\tcrypto-user\tfull');
  });

  test(
    'works on a cluster that was created by the ceremony',
    async () => {
      await using account = await CloudHsmAccount.open();
      const { ClusterId = '' } = await account.create();
      await account.createHsm(ClusterId);
      await account.initialize(ClusterId);
      await account.activate(ClusterId, 'changeme-please');
      await account.active(ClusterId, 1);
      const env = { ADMIN_PASSWORD: 'changeme-please' };
      expectAll(await operate(account.daemon.home, env, [SCRIPT, ClusterId]));
      const { users } = await callOperator(account.daemon.home, 'UserList', { cluster: ClusterId });
      expect(users.map((user) => `${user.username} ${user['cluster-coverage']}`)).toContain(
        'erin full',
      );
      const { clusters } = await callOperator(account.daemon.home, 'Status');
      expect(clusters.map(({ hsms }) => hsms.length).sort((a, b) => a - b)).toEqual([2, 3]);
    },
    MANY_STEPS.timeout,
  );
});

test('the examples in the guides run as printed', MANY_STEPS, async () => {
  await using daemon = await DaemonFixture.start({ hsms: 3, port: 0 });
  const env = { PATH: `${await awsCli()}:${withoutNpm().PATH}`, KEYSPAN_HOME: daemon.home.root };
  // homes-page.slow.test.ts runs the section that stops the daemon
  const recovery = [
    'add-replace-or-remove-an-hsm',
    'back-up-a-cluster',
    'restore-a-backup',
    'delete-or-undelete-a-backup',
    'check-and-repair-a-cluster',
    'recover-lost-keys',
  ];
  await expectWalkthrough(
    [
      'docs/guides/hsm-users.md',
      'docs/guides/console.md',
      ...recovery.map((anchor) => `docs/guides/operate-clusters.md#${anchor}`),
    ],
    (script) => outputIn(temporaryDirectory(), ['bash', '-euo', 'pipefail', '-c', script], env),
  );
});

test('the reference lists every metric', () => {
  const findNames = (path: string, pattern: RegExp): Set<string> =>
    new Set(readFileSync(packageFile(path), 'utf8').match(pattern));
  const declared = findNames('src/audit/metrics.ts', /\bkeyspan_\w+/g);
  expect(declared).toContain('keyspan_requests_total');
  expect(findNames('docs/reference/logs.md', /(?<=`)keyspan_\w+/g)).toEqual(declared);
});
