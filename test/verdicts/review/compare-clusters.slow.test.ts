// @module-tag aws-cli
// @module-tag jq
// docs/compare-clusters.sh, while a cluster is replaced by hand with one from an older backup.
import { execFile } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import { REGION } from '../../support/aws/cloudhsm-account.js';
import { PASSWORD } from '../../support/review/remedy-script.js';
import { AS_ADMIN, ReviewedCluster } from '../../support/review/reviewed-cluster.js';
import { MANY_STEPS, step } from '../../support/step.js';

/**
 * Stands in front of both tools. It logs each call, and runs BREAKAGE in place of those that match
 * BROKEN. With REPLAY, it repeats the last answers, which is much quicker.
 */
const SHIM = String.raw`#!/bin/bash
call="$(basename "$0") $* as $CLOUDHSM_PIN"
echo "$call" >> calls
saved=shims/$(md5sum <<< "$call" | cut -c 1-32)
if [ -n "$BROKEN" ] && [[ $call == *"$BROKEN"* ]]; then eval "$BREAKAGE"; fi
[ -z "$REPLAY" ] || exec cat "$saved"
set -o pipefail
PATH=$REAL_PATH "$(basename "$0")" "$@" | tee "$saved"
`;

const PASSWORDS = Object.fromEntries(
  ['ADMIN', 'ORDERS', 'ERIN', 'KMSUSER'].map((name) => [`PASSWORD_OF_${name}`, PASSWORD]),
);

interface Outcome {
  readonly code: unknown;
  readonly output: string;
  readonly calls: string[];
}

/** Two related clusters. The key store starts on the old one. */
class Clusters {
  readonly old: ReviewedCluster;
  newId = '';

  constructor(old: ReviewedCluster) {
    this.old = old;
    mkdirSync(join(old.folder, 'shims'));
    for (const name of ['aws', 'cloudhsm-cli']) {
      writeFileSync(join(old.folder, 'shims', name), SHIM, { mode: 0o755 });
    }
  }

  /** @returns the reference of the private key */
  async createPair(owner: string, label: string, cluster = this.old.id): Promise<string> {
    const { hsms } = this.old;
    const login = { cluster, username: owner, role: 'crypto-user', password: PASSWORD };
    const session = await hsms.logIn(login as never);
    const { privateKey } = await hsms.ask('KeyGeneratePair', {
      session,
      spec: { type: 'ec', curve: 'secp256r1' },
      publicKey: { label },
      privateKey: { label },
    });
    await hsms.ask('UserLogout', { session });
    return privateKey['key-reference'];
  }

  async createKmsKey(): Promise<string> {
    const params = { ...this.old.store, Origin: 'AWS_CLOUDHSM' };
    return (await this.old.kms('CreateKey', params)).KeyMetadata.Arn;
  }

  async restore(SourceBackupId: string): Promise<void> {
    const { account, variables } = this.old;
    const SubnetIds = [variables.SUBNET_A, variables.SUBNET_B];
    this.newId = (await account.create({ SourceBackupId, SubnetIds })).ClusterId;
    for (const [at, zone] of ['a', 'b'].entries()) {
      await account.createHsm(this.newId, { AvailabilityZone: REGION + zone });
      await account.active(this.newId, at + 1);
    }
    await this.old.shell(`configure-cli add-cluster --cluster-id ${this.newId} \
      --region ${REGION} --hsm-ca-cert ca.crt`);
  }

  async moveStore(): Promise<void> {
    const { old, newId } = this;
    await old.shell(`${AS_ADMIN} user change-password --username kmsuser --role crypto-user \
      --password ${PASSWORD} --cluster-id ${newId}`);
    await old.switchStore('Disconnect');
    const changes = { CloudHsmClusterId: newId, KeyStorePassword: PASSWORD };
    await old.kms('UpdateCustomKeyStore', { ...old.store, ...changes });
    expect(await old.switchStore('Connect')).toBe('CONNECTED');
  }

  async deleteOldHsms(): Promise<void> {
    const { account, id } = this.old;
    for (const [at, { HsmId }] of (await account.active(id, 2)).entries()) {
      await account.deleteHsm(id, { HsmId });
      const count = async () => (await account.cluster(id)).Hsms.length;
      await expect.poll(count, { timeout: 60_000 }).toBe(1 - at);
    }
  }

  compare = (variables = {}): Promise<Outcome> => this.run([this.old.id, this.newId], variables);

  checkMove = (variables = {}): Promise<Outcome> =>
    this.run(['--before-move', this.newId, this.old.store.CustomKeyStoreId], variables);

  tryKeys = (variables = {}): Promise<Outcome> => this.run(['--try', this.newId], variables);

  async run(words: readonly string[], variables = {}): Promise<Outcome> {
    const { folder: cwd, variables: usual } = this.old;
    const paths = { PATH: `${cwd}/shims:${usual.PATH}`, REAL_PATH: usual.PATH };
    const env = { ...process.env, ...usual, ...paths, ...PASSWORDS, PAGE_SIZE: '10', ...variables };
    const script = [packageFile('docs/compare-clusters.sh'), ...words];
    writeFileSync(join(cwd, 'calls'), '');
    const { code, output } = await new Promise<Omit<Outcome, 'calls'>>((resolve) => {
      execFile('bash', script, { cwd, env }, (error, stdout, stderr) =>
        resolve({ code: error ? error.code : 0, output: stdout + stderr }),
      );
    });
    const calls = readFileSync(join(cwd, 'calls'), 'utf8').split('\n').filter(Boolean);
    expect(calls.filter((call) => /as kmsuser|--filter /.test(call))).toEqual([]);
    expect(output).not.toContain(PASSWORD);
    return { code, output, calls };
  }

  readTrials(): object[] {
    const text = readFileSync(join(this.old.folder, 'key-trials.json'), 'utf8');
    const [{ Keys, ...place }] = JSON.parse(text).KeyStoreTrials;
    expect(place).toEqual({ ...this.old.store, CloudHsmClusterId: this.newId });
    return Keys;
  }
}

function expectAnswer({ code, output }: Outcome, wanted: number, ...parts: string[]): void {
  expect(code, output).toBe(wanted);
  for (const part of parts) expect(output).toContain(part);
}

const refuse = (code: string) => `echo 'An error occurred (${code}) when calling' >&2; exit 254`;
const answerWith = (data: object) => `echo '${JSON.stringify({ error_code: 0, data })}'; exit`;

/** The call that breaks, how, and the script's exit code. */
const BREAKAGES: readonly (readonly [string, string, number])[] = [
  ['describe-clusters', 'exit 255', 2],
  ['user list', 'exit 1', 2],
  ['user list', `echo '{"error_code": 1, "data": "no"}'; exit`, 2],
  ['describe-custom-key-stores', refuse('AccessDeniedException'), 2],
  ['describe-custom-key-stores', 'exit', 2],
  ['--starting-token', 'exit 1', 2],
  ['--starting-token', answerWith({ matched_keys: [], total_key_count: 14 }), 2],
  ['list-keys', 'exit', 2],
  ['list-keys', `echo '{"Keys": []}'; exit`, 1],
  ['describe-key', refuse('ThrottlingException'), 2],
  ['describe-key', refuse('AccessDeniedException'), 1],
  ['generate-data-key', 'exit', 2],
  ['generate-data-key', refuse('KMSInvalidStateException'), 1],
];

test('the old cluster may go only when nothing is missing or untried', MANY_STEPS, async () => {
  const old = await ReviewedCluster.start();
  const clusters = new Clusters(old);
  await old.createStore();
  for (let at = 0; at < 5; at++) await clusters.createPair('orders', `early-${at}`);
  const backup = await old.backUp();
  await old.createUser('erin');
  const erins = await clusters.createPair('erin', 'erins');
  const twin = await clusters.createPair('orders', 'twin');
  const laterArn = await clusters.createKmsKey();
  await clusters.restore(backup);
  await clusters.createPair('orders', 'twin', clusters.newId);

  await step('a wrong password', async () => {
    const outcome = await clusters.compare({ NEW_PASSWORD_OF_ORDERS: 'wrong-one' });
    expectAnswer(outcome, 2, 'check NEW_PASSWORD_OF_ORDERS');
    expect(outcome.calls.filter((call) => call.includes('wrong-one'))).toEqual([
      outcome.calls.at(-1),
    ]);
  });

  let commands = '';
  await step('more than ten keys, two with one label, and a store on the old cluster', async () => {
    const outcome = await clusters.compare();
    expectAnswer(
      outcome,
      1,
      'Missing: the crypto-user erin.',
      `Missing: the key ${erins} "erins" of erin.`,
      `Missing: the key ${twin} "twin" of orders.`,
      'Keys of orders that both clusters have: 12.',
      `Missing: the material of ${laterArn}.`,
      `is CONNECTED and uses ${old.id}`,
    );
    commands = outcome.output.match(/^ {2}CLOUDHSM_ROLE=.*/gm).join('\n');
    expect(commands.match(/ key replicate /g)).toHaveLength(5);
    expectAnswer(await clusters.checkMove(), 1, `Missing: the material of ${laterArn}.`);
  });

  await step("another key with a KMS key's label", async () => {
    const impostor = { 'key-reference': '0x0000000000000bad', attributes: { label: laterArn } };
    const BREAKAGE = answerWith({ matched_keys: [impostor], total_key_count: 1 });
    const BROKEN = `${clusters.newId} as admin`;
    const outcome = await clusters.compare({ REPLAY: 'yes', BROKEN, BREAKAGE });
    expectAnswer(outcome, 1, `Missing: the material of ${laterArn}.`);
  });

  await step('a dead KMS key', async () => {
    await clusters.moveStore();
    expectAnswer(await clusters.tryKeys(), 1, laterArn);
    expect(clusters.readTrials()).toContainEqual({
      KeyArn: laterArn,
      Result: 'missing',
      Reason: null,
    });
  });

  await step('nothing is missing after the printed commands', async () => {
    Object.assign(old.variables, PASSWORDS);
    await old.shell(commands);
    expectAnswer(await clusters.compare(), 0, `${old.id} may go`, 'stored certificates');
    expect(clusters.readTrials()).toMatchObject([{ Result: 'working' }, { Result: 'working' }]);
  });

  await step('an unseen user', async () => {
    const outcome = await clusters.compare({ REPLAY: 'yes', PASSWORD_OF_ERIN: '' });
    expectAnswer(outcome, 1, 'Not seen: the keys of erin, because PASSWORD_OF_ERIN');
  });

  await step('another key with the same reference', async () => {
    const BROKEN = `${clusters.newId} as erin`;
    const BREAKAGE = `sed 's/"check-value": "0x/&ff/' "$saved"; exit`;
    const outcome = await clusters.compare({ REPLAY: 'yes', BROKEN, BREAKAGE });
    expectAnswer(outcome, 1, `Different: the key ${erins} "erins" of erin, in check-value.`);
  });

  for (const [BROKEN, BREAKAGE, code] of BREAKAGES) {
    await step(`${BROKEN} with ${BREAKAGE}`, async () => {
      expectAnswer(await clusters.tryKeys({ REPLAY: 'yes', BROKEN, BREAKAGE }), code);
    });
  }

  await step('a tool that hangs', async () => {
    const variables = { BROKEN: 'aws', BREAKAGE: 'exec sleep 600', CALL_TIMEOUT: '1' };
    expectAnswer(await clusters.compare(variables), 2, 'did not answer within 1 seconds');
    expect(() => clusters.readTrials()).toThrow('ENOENT');
  });

  await step('the old cluster is gone, and a KMS key is disabled', async () => {
    await clusters.deleteOldHsms();
    await old.shell(`aws cloudhsmv2 delete-cluster --cluster-id ${old.id}`);
    await old.kms('DisableKey', { KeyId: laterArn });
    const unseen = `Not seen: the users and keys of ${old.id}`;
    expectAnswer(await clusters.compare(), 1, unseen, `${laterArn} (Disabled)`);
    expect(clusters.readTrials()).toContainEqual({
      KeyArn: laterArn,
      Result: 'untried',
      Reason: 'Disabled',
    });
    expectAnswer(await clusters.checkMove(), 0, 'may move');
  });

  await step('a store must not move without an admin, or to enforced mutual TLS', async () => {
    const withoutAdmin = await clusters.checkMove({ REPLAY: 'yes', PASSWORD_OF_ADMIN: '' });
    expectAnswer(withoutAdmin, 1, 'Not seen: the material');
    const BREAKAGE = answerWith({ 'mtls-enforcement-level': 'cluster' });
    const enforced = await clusters.checkMove({ REPLAY: 'yes', BROKEN: 'enforcement', BREAKAGE });
    expectAnswer(enforced, 1, 'enforces mutual TLS');
  });

  await step('a store must not move to a locked kmsuser', async () => {
    const lock = '(.data.users[] | select(.username == "kmsuser")).locked = "true"';
    const BREAKAGE = `jq '${lock}' "$saved"; exit`;
    const locked = await clusters.checkMove({ REPLAY: 'yes', BROKEN: 'user list', BREAKAGE });
    expectAnswer(locked, 1, 'KMS could not log in');
  });
});
