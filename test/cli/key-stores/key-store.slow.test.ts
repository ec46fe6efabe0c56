// @module-tag python
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { callOperator } from '../../../src/installation/operator-client.js';
import { packageFile } from '../../../src/core/package-file.js';
import { callLogs } from '../../support/aws/logs-client.js';
import { eventually } from '../../support/daemon/daemon-fixture.js';
import { onScreen, useCommands } from '../../support/daemon/everyday.js';
import { quickKeyspan } from '../../support/daemon/quick-command.js';
import { atTerminal } from '../../support/daemon/terminal-dialogue.js';
import { MANY_STEPS, step } from '../../support/step.js';

const { daemon, home, run, text, json, failure } = useCommands({ xksPort: 0 });
// on a busy machine, the proxy can take longer than the 250 ms that AWS allows
writeFileSync(daemon.home.config, 'keyStoreTimeoutMs: 10000');
let [cluster, store] = ['', ''];

function file(name: string, content: string): string {
  writeFileSync(join(home, name), content);
  return join(home, name);
}

const piped = (line: string, input: string) =>
  quickKeyspan(line.split(' '), { home, input: Buffer.from(input) });

/** The service and action of each command that was shown. */
const listSteps = (commands: readonly string[]): string[] =>
  commands.map((one) => /(?:.*keyspan (?:aws|cloudhsm-cli) )?(\S+ \S+)/.exec(one)?.[1] ?? '');
const listShownSteps = (stderr: string): string[] =>
  listSteps(stderr.split('\n').filter((line) => line.startsWith('  ')));

/** Presses Ctrl-C when a command shows a step, and returns what it has written by its end. */
async function interrupt(line: string, step: string): Promise<string> {
  const args = [packageFile('dist/cli/keyspan.cjs'), '--home', home, ...line.split(' ')];
  const child = spawn(process.execPath, args, { stdio: ['ignore', 'ignore', 'pipe'] });
  let stderr = '';
  child.stderr.setEncoding('utf8').on('data', (chunk: string) => {
    stderr += chunk;
    if (!child.killed && stderr.includes(step)) child.kill('SIGINT');
  });
  expect(await once(child, 'close'), stderr).toEqual([null, 'SIGINT']);
  return stderr;
}

const logIn = async (role: string, pin: string): Promise<number> => {
  const env = { CLOUDHSM_ROLE: role, CLOUDHSM_PIN: pin };
  return (await run(`cloudhsm-cli key list --cluster-id ${cluster}`, env)).code;
};
const readLetter = (): Promise<string> => text(['decrypt', join(home, 'letter.enc'), '-o', '-']);

const MISTAKES = [
  ['key-store create letters --admin eve', 'a new one has no admin eve'],
  ['key-store create letters --xks https://localhost', '--xks needs --credential'],
  ['key-store create letters --credential x', '--credential needs --xks'],
  ['key-store connect letters', 'there is no key store letters'],
  ['cluster create --hsms 2', 'only one HSM until it is active'],
  ['cluster create --initialize --hsms 0', 'at least one HSM'],
  ['cluster create --admin-password-file x', 'needs --initialize'],
  ['cluster create --from-backup backup-aaaaaaaaaaa', 'there is no backup'],
  ['cluster create --subnet mine', 'subnetIds'],
] as const;

test.each([
  ['user create dave', 'No password was given for dave'],
  ['user create da-ve', "The character '-' is not allowed"],
  ['user create dave --password top-secret', 'Use --password-file'],
  ['user delete kmsuser', 'reserved for KMS'],
])('%s is refused', async (line, message) => {
  const refusal = await failure(line);
  expect([refusal.includes(message), refusal.includes('top-secret')], refusal).toEqual([
    true,
    false,
  ]);
});

// it runs the commands that Keyspan prints
const WITH_AWS = { ...MANY_STEPS, tags: 'aws-cli' };

test('commands take a cluster and its key store through life', WITH_AWS, async () => {
  await step('a newcomer is told what is wrong, and nothing is created', async () => {
    for (const [line, message] of MISTAKES) {
      expect(await failure(line), line).toContain(message);
      expect(await json('cluster list'), line).toHaveLength(1);
    }
  });

  await step('gets an active cluster in a pipe, and sees the AWS commands', async () => {
    const { code, stdout, stderr } = await run('cluster create --initialize');
    expect(code, stderr).toBe(0);
    cluster = stdout.trim();
    expect(stderr).toContain('create-cluster --hsm-type hsm2m.medium --mode FIPS ');
    expect(listShownSteps(stderr)).toEqual([
      'cloudhsmv2 create-cluster',
      'cloudhsmv2 create-hsm',
      'cloudhsmv2 describe-clusters',
      'openssl req',
      'openssl x509',
      'cloudhsmv2 initialize-cluster',
      'configure-cli --cluster-id',
      'cluster activate',
      'cloudhsmv2 create-hsm',
    ]);
    expect((await json('cluster list'))[1]).toMatchObject({
      id: cluster,
      state: 'ACTIVE',
      hsms: [{ az: 'us-east-1a' }, { az: 'us-east-1b' }],
    });
    const { admin, cryptoUser } = await json(`credentials --cluster ${cluster}`);
    expect([await logIn('admin', `admin:${admin.password}`), cryptoUser]).toEqual([0, undefined]);
    expect(stderr).not.toContain(admin.password);
    const again = callOperator(daemon.home, 'AdminPasswordCreate', { cluster });
    await expect(again).rejects.toThrow('already has a password');
  });

  await step('is left with no key store if kmsuser cannot be set up', async () => {
    await piped(`user create kmsuser --role admin --cluster ${cluster}`, 'wrong-role\n');
    const { code, stderr } = await run('key-store create letters');
    expect([code, listShownSteps(stderr).at(-1)]).toEqual([254, 'kms delete-custom-key-store']);
    expect(await json('key-store list')).toEqual([]);
    await text(`user delete kmsuser --cluster ${cluster}`);
  });

  await step('is told how to connect a store that exists', async () => {
    await text('key-store create pasted --no-connect');
    expect(await failure('key-store create pasted')).toContain('keyspan key-store connect cks-');
    await text('key-store delete pasted');
    await text(`user delete kmsuser --cluster ${cluster}`);
  });

  await step('gets a connected key store at a terminal, without a question', async () => {
    const [code, screen] = await onScreen(home, ['key-store', 'create', 'our letters']);
    expect(code, screen).toBe(0);
    store = (await json('key-store list'))[0].id;
    expect(screen).toContain(
      "  keyspan aws kms create-custom-key-store --custom-key-store-name 'our letters' " +
        `--cloud-hsm-cluster-id ${cluster} ` +
        '--trust-anchor-certificate file://"$CUSTOMER_CA" ' +
        '--key-store-password "$KMSUSER_PASSWORD" --region us-east-1\n',
    );
    expect(screen).toContain(
      `Created the key store our letters (${store}) on ${cluster}. It is CONNECTED.`,
    );
    const key = await text(`key create --key-store ${store} --alias letters`);
    await text(['encrypt', file('letter', 'dear bob'), '--key', key, '-o', `${home}/letter.enc`]);
    expect(await text(['key-store', 'show', 'our letters'])).toMatch(/CONNECTED[^]*alias\/letters/);
  });

  await step('are named in the lists of keys and clusters', async () => {
    expect(await text('key list')).toMatch(/KEY STORE[^]*alias\/letters .* our letters/);
    expect(await text('cluster list')).toContain('For the key store our letters.');
  });

  await step('are suggested only where --cluster is allowed', async () => {
    expect(await failure('fault add --call C_Sing --drop')).toMatch(/Did you mean C_Sign\?$/);
    expect(await failure('hsm remove hsm-absent --yes')).toContain(`--cluster ${cluster}`);
  });

  await step('can complete their ids', async () => {
    expect(await text('complete key-store show c')).toBe(`${store}\tCONNECTED`);
    expect(await text('complete cluster delete c')).toContain(cluster);
  });

  await step(
    'cannot take kmsuser from a store or from KMS, or delete the default cluster',
    async () => {
      const own = (await daemon.status()).cluster.id;
      expect(await failure(`key-store create b --cluster ${cluster} --admin bob`)).toMatch(
        /^\w+InUseException/,
      );
      expect(await failure(`key-store create b --cluster ${own}`)).toContain('its own keys');
      expect(await failure(`cluster delete ${own}`)).toContain('KMS keeps its keys');
      await text(`key-store disconnect ${store}`);
      expect(await json(`key-store connect ${store}`)).toMatchObject({ state: 'CONNECTED' });
    },
  );

  await step(
    'users are created with a piped password, unlocked by a typed one, and deleted',
    async () => {
      const on = `--cluster ${cluster}`;
      const created = await piped(`user create Alice ${on}`, 'first-password\n');
      expect(created.stdout.toString()).toBe(`Created the crypto-user alice on ${cluster}.\n`);
      expect(await logIn('crypto-user', 'alice:first-password')).toBe(0);
      for (let attempt = 0; attempt < 5; attempt++)
        await logIn('crypto-user', 'alice:not-this-one');
      expect(await text(`user list ${on}`)).toMatch(/^alice +crypto-user +yes /m);
      const steps = [
        ['New password of alice:', 'second-password\r'],
        ['again:', 'second-password\r'],
      ] as const;
      const words = `user change-password alice ${on}`.split(' ');
      const { code, screen } = await atTerminal('dist/cli/keyspan.cjs', words, { home, steps });
      expect([code, screen.includes('second-password')], screen).toEqual([0, false]);
      expect(await logIn('crypto-user', 'alice:second-password')).toBe(0);
      await text(`user delete alice ${on}`);
      expect(await failure(`user delete alice ${on}`)).toContain('There is no user alice');
    },
  );

  await step('users can be managed by another admin, whose password is read first', async () => {
    await text(`user create bob --role admin --password-file ${file('bob', 'bobs-password\n')}`);
    const wrong = await piped('user create carol --admin bob', 'carols-password\nbobs-password\n');
    expect(wrong.stderr).toMatch(/HsmCredentialsRefused[^]*the admin bob[^]*lock/);
    // more often than the lockout allows, so none of these may count as a login
    for (let attempt = 0; attempt < 6; attempt++) {
      const { stderr } = await piped('user create carol --admin bob', 'carols-password\n');
      expect(stderr).toMatch(/No password was given for carol[^]*first line[^]*admin bob/);
    }
    await piped('user create carol --admin bob', 'bobs-password\ncarols-password\n');
    expect(await text('user list')).toMatch(/^bob +admin [^]*^carol +crypto-user /m);
  });

  await step("commands keep working with the admin's changed password", async () => {
    const password = file('admin', 'chosen-password');
    const line = `user change-password admin --cluster ${cluster} --password-file ${password}`;
    expect(await text(line)).toContain('of the user admin on');
    expect((await json(`credentials --cluster ${cluster}`)).admin.password).toBe('chosen-password');
  });

  await step('a failed key store is in the status, with a command that repairs it', async () => {
    await text(`key-store disconnect ${store}`);
    await piped(`user change-password kmsuser --cluster ${cluster}`, 'someone-elses\n');
    expect(await failure(`key-store connect ${store}`)).toMatch(/INVALID_CRED.*--reset-password/);
    const logged = new RegExp(`key-store.failed .*${store}.*INVALID_CREDENTIALS`);
    await expect.poll(() => text('audit tail --errors')).toMatch(logged);
    const { endpoints } = await daemon.status();
    const trail = JSON.stringify(await callLogs(endpoints.aws, 'LookupEvents', {}));
    expect(trail).toContain('ConnectCustomKeyStore');
    expect(trail).not.toContain('key-store.failed');
    const status = await text('status');
    expect(status).toContain('The key store our letters is FAILED with INVALID_CREDENTIALS.');
    const { commands } = await json(/^ {2}keyspan (.*)/m.exec(status)?.[1] ?? '');
    expect(listSteps(commands)).toEqual([
      'kms disconnect-custom-key-store',
      'configure-cli --cluster-id',
      'user change-password',
      'kms update-custom-key-store',
      'kms connect-custom-key-store',
    ]);
    expect(await readLetter()).toBe('dear bob');
    expect(await text('status')).not.toContain('FAILED');
  });

  await step('connects when it is given the password of kmsuser', async () => {
    const password = `--password-file ${file('kmsuser', 'known-to-both\r\n')}`;
    await text(`key-store disconnect ${store}`);
    await text(`user change-password kmsuser --cluster ${cluster} ${password}`);
    const { state, commands } = await json(`key-store connect ${store} ${password}`);
    expect([state, commands.length]).toEqual(['CONNECTED', 2]);
  });

  await step(
    'is told from one that works when its HSMs are down, which also keeps them',
    async () => {
      const hsms: { id: string }[] = await json(`hsm list --cluster ${cluster}`);
      await text(`hsm pause ${hsms[0]?.id}`);
      // KMS would refuse these repairs only after the disconnect
      const connect = `key-store connect ${store}`;
      expect(await failure(`${connect} --reset-password`)).toContain('2 Availability Zones');
      expect(await failure(`${connect} --cluster cluster-aaaaaaaaaaa`)).toContain('is no cluster');
      expect(await text('key-store list')).toContain(' CONNECTED');
      await text(`hsm pause ${hsms[1]?.id}`);
      const repair = `keyspan hsm resume ${hsms[0]?.id}`;
      expect(await text('status')).toContain(`${cluster} has no active HSM.\n  ${repair}`);
      expect(await failure(`cluster delete ${cluster}`)).toContain(repair);
      expect(await text('hsm list')).toMatch(new RegExp(` CLUSTER\\b[^]* PAUSED .* ${cluster}`));
      for (const { id } of hsms) await text(`hsm resume ${id}`);
      await eventually(
        async () => !/CATCH|PAUSED/.test(await text('hsm list')) || undefined,
        'HSMs',
      );
    },
  );

  await step(
    "moves to a cluster from a backup, whose admin's password is still known",
    async () => {
      const backup = await text(`backup create --cluster ${cluster}`);
      expect(await text('backup list')).toMatch(new RegExp(`${backup} +READY .* ${cluster}`));
      const deleted = await run(`cluster delete ${cluster}`);
      expect(deleted.stderr).toContain(`keyspan key-store connect ${store} --cluster`);
      expect(listShownSteps(deleted.stderr)).toEqual([
        'cloudhsmv2 delete-hsm',
        'cloudhsmv2 delete-hsm',
        'cloudhsmv2 delete-cluster',
      ]);
      expect(/--from-backup (\S+)/.exec(deleted.stdout)?.[1] ?? backup).not.toBe(backup);
      expect(await text('status')).toMatch(/CONNECTED[^]* was deleted\.[^]*--from-backup/);
      await text(`key-store disconnect ${store}`);
      expect(await failure(`key-store connect ${store}`)).toMatch(
        /CLUSTER_NOT_FOUND.*--from-backup/,
      );
      cluster = await text(`cluster create --from-backup ${backup}`);
      await text(`key-store connect ${store} --cluster ${cluster} --reset-password`);
      expect(await readLetter()).toBe('dear bob');
    },
  );

  await step('stays connected if it cannot move, and survives a second loss', async () => {
    const unrelated = await text('cluster create --initialize');
    const move = `key-store connect ${store} --cluster`;
    expect(await failure(`${move} ${unrelated}`)).toMatch(/^CloudHsmClusterNotRelated/);
    expect(await text('key-store list')).toContain(' CONNECTED');
    await text(`cluster delete ${unrelated}`);

    const backup = await text(`backup create --cluster ${cluster}`);
    await text(`cluster delete ${cluster}`);
    cluster = await text(`cluster create --from-backup ${backup}`);
    await text(`${move} ${cluster} --reset-password`);
    expect(await readLetter()).toBe('dear bob');
  });

  await step('is deleted only as AWS allows', async () => {
    expect(await failure(`key-store delete ${store}`)).toMatch(/^CustomKeyStoreInvalidState/);
    await text(`key-store disconnect ${store}`);
    expect(await failure(`key-store delete ${store}`)).toMatch(/^CustomKeyStoreHasCMKs/);
  });

  await step('an external key store is created, connected and deleted in its region', async () => {
    const credential = join(home, 'xks.json');
    await text(`xks credential create -o ${credential}`);
    const proxy = `--xks ${(await daemon.status()).endpoints.xks} --credential ${credential}`;
    const created = await run(`key-store create orders ${proxy} --region eu-west-1 --no-connect`);
    expect(created.code, created.stderr).toBe(0);
    expect(created.stderr).toContain('RawSecretAccessKey="$XKS_SECRET" --region eu-west-1');
    // version 1 of the AWS CLI would download a URL that is the value of an option
    expect(created.stderr).toContain(`--cli-input-json '{"XksProxyUriEndpoint":"https://`);
    expect(await json('key-store show orders')).toMatchObject({ state: 'DISCONNECTED', keys: [] });
    expect(await failure('key-store connect orders --reset-password')).toContain('no kmsuser');
    expect(await text('key-store connect orders')).toBe('The key store orders is CONNECTED.');
    await text('key-store disconnect orders');
    await text('key-store delete orders');
    expect(await json('key-store list')).toMatchObject([{ id: store }]);
  });

  await step(
    'a cluster that is not initialized shows its next step, and has no backup',
    async () => {
      const { stdout, stderr } = await run('cluster create --mode non-fips --region eu-west-1');
      expect(stderr).toMatch(/--mode NON_FIPS .*--region eu-west-1\n[^]*Create its first HSM/);
      expect(await failure(`backup create --cluster ${stdout.trim()}`)).toContain(
        'it is not active',
      );
      expect(await failure(`user list --cluster ${stdout.trim()}`)).toContain('is not initialized');
      expect(await failure(`user create eve --cluster ${stdout.trim()}`)).toContain('not ACTIVE');
      expect(await text(`cluster delete ${stdout.trim()}`)).toBe(`Deleted ${stdout.trim()}.`);
    },
  );

  await step('Ctrl-C says which cluster it leaves behind', async () => {
    const stderr = await interrupt('cluster create --initialize', 'create-hsm');
    const { id } = (await json('cluster list')).find((one: { nextStep?: object }) => one.nextStep);
    expect(stderr).toMatch(new RegExp(`Interrupted. ${id} is unfinished.* cluster delete ${id}`));
  });
});
