// An installation in which tests lose keys by putting back earlier copies of its folders.
import { cpSync, readdirSync, rmSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import {
  CloudHSMV2Client,
  DeleteBackupCommand,
  DeleteHsmCommand,
  type DeleteHsmRequest,
} from '@aws-sdk/client-cloudhsm-v2';
import { expect } from 'vitest';
import { callOperator } from '../../../src/installation/operator-client.js';
import { temporaryDirectory } from '../temporary-directory.js';
import { DaemonFixture } from './daemon-fixture.js';
import { quickKeyspan } from './quick-command.js';

const Plaintext = 'aGk=';

function connect(endpoint: string): CloudHSMV2Client {
  const credentials = { accessKeyId: 'test', secretAccessKey: 'test' };
  return new CloudHSMV2Client({ endpoint, region: 'us-east-1', credentials });
}

export async function deleteBackup(endpoint: string, BackupId: string): Promise<void> {
  const client = connect(endpoint);
  await client.send(new DeleteBackupCommand({ BackupId }));
  client.destroy();
}

/** Unlike `keyspan hsm remove`, this also deletes a cluster's last HSM. */
export async function deleteHsm(endpoint: string, request: DeleteHsmRequest): Promise<void> {
  const client = connect(endpoint);
  await client.send(new DeleteHsmCommand(request));
  client.destroy();
}

export async function openScene(options = {}, daemon = DaemonFixture.ofTest()) {
  const { home } = daemon;
  const up = (more = {}) => daemon.up({ hsms: 1, port: 0, ...options, ...more });
  await up();
  const run = async (line: string, env = {}) => {
    const { code, stdout, stderr } = await quickKeyspan(line.split(' '), { home: home.root, env });
    return { code, stdout: stdout.toString().trim(), said: stdout.toString() + stderr };
  };
  const text = async (line: string, env = {}): Promise<string> => {
    const { code, stdout, said } = await run(line, env);
    expect(code, said).toBe(0);
    return stdout;
  };
  const kms = (action: string, params: object) => callOperator(home, 'KmsCall', { action, params });
  return {
    daemon,
    home,
    up,
    run,
    text,
    kms,
    /** Creates a key. @returns a function that says whether its ciphertext still decrypts */
    createKey: async (alias: string): Promise<() => Promise<boolean>> => {
      const KeyId = await text(`key create --alias ${alias}`);
      const { CiphertextBlob } = await kms('Encrypt', { KeyId, Plaintext });
      const decrypt = () => kms('Decrypt', { CiphertextBlob });
      return async () => (await decrypt().catch(() => undefined))?.Plaintext === Plaintext;
    },
    /** Copies a folder of the home. @returns a function that stops the daemon and puts it back */
    async save(this: void, folder: 'hsms' | 'store'): Promise<() => Promise<void>> {
      const copy = join(temporaryDirectory(), folder);
      await daemon.down();
      cpSync(home[folder], copy, { recursive: true });
      await up();
      return async () => {
        await daemon.down();
        rmSync(home[folder], { recursive: true, force: true });
        cpSync(copy, home[folder], { recursive: true });
      };
    },
    async loseEveryToken(): Promise<void> {
      await daemon.down();
      for (const hsm of readdirSync(home.hsms)) {
        rmSync(join(home.hsms, hsm, 'tokens'), { recursive: true, force: true });
      }
    },
    /** Keeps only these backups intact, because the daemon also takes some by itself. */
    damageAllBut(...kept: string[]): void {
      const others = readdirSync(home.backups).filter((name) => !kept.includes(name.split('.')[0]));
      for (const name of others) truncateSync(join(home.backups, name), 100);
    },
  };
}
