// Runs docs/compare-clusters.sh on two clusters, with AWS's tools or with their saved answers.
import { execFile } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import { REGION } from '../aws/cloudhsm-account.js';
import { PASSWORD } from './remedy-script.js';
import { AS_ADMIN, type ReviewedCluster } from './reviewed-cluster.js';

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

export const PASSWORDS = Object.fromEntries(
  ['ADMIN', 'ORDERS', 'ERIN', 'KMSUSER'].map((name) => [`PASSWORD_OF_${name}`, PASSWORD]),
);

interface Outcome {
  readonly code: unknown;
  readonly output: string;
  readonly calls: string[];
}

/** Two related clusters. The key store starts on the old one. */
export class Clusters {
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
    const limits = { PAGE_SIZE: '10', WAIT_TIMEOUT: '1' };
    const env = { ...process.env, ...usual, ...paths, ...PASSWORDS, ...limits, ...variables };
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

export function expectAnswer({ code, output }: Outcome, wanted: number, ...parts: string[]): void {
  expect(code, output).toBe(wanted);
  for (const part of parts) expect(output).toContain(part);
}
