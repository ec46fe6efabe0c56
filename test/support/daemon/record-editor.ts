import { execFileSync } from 'node:child_process';
import { renameSync } from 'node:fs';
import { request, type IncomingMessage } from 'node:http';
import { join } from 'node:path';
import { USERS } from '../../../src/cluster/records/new-cluster.js';
import { PROLOGUE } from '../../../src/core/processes/node-flags.js';
import { packageFile } from '../../../src/core/package-file.js';
import { KeyspanError, isErrorCode } from '../../../src/core/errors.js';
import type { HsmKeyId } from '../../../src/core/ids.js';
import type { RecordChange } from '../../../src/protocol/hsm/key-frames.js';
import type { DaemonFixture, FixtureOptions } from './daemon-fixture.js';

/**
 * Bundles the daemon into one file, as users get it. Loading its hundreds of modules separately
 * would double the startup time.
 */
function bundle(): string {
  // two folders below the root, as `packageFile` requires
  const path = packageFile('node_modules/.cache/keyspan-daemon-program.cjs');
  const file = `${path}.${process.pid}`;
  const options = JSON.stringify({
    input: packageFile('test/support/daemon/record-editor.mjs'),
    platform: 'node',
    external: [
      'bufferutil',
      'utf-8-validate',
      '@peculiar/x509',
      'jsonc-parser',
      'yaml',
      'prom-client',
    ],
    output: { file, format: 'cjs', codeSplitting: false, banner: PROLOGUE, comments: false },
  });
  // bundle in another process: rolldown retains 170 MB, which every later fork of this process
  // would copy
  const program = `import('rolldown').then(({ build }) => build(${options}))`;
  execFileSync(process.execPath, ['--eval', program], { cwd: packageFile('.') });
  renameSync(file, path);
  return path;
}

/** Options that start a daemon with the extra socket of `record-editor.mjs`. */
export const WITH_RECORD_EDITOR: FixtureOptions = { faults: true, program: bundle() };

/** The user with whom these tests share keys. */
export const SHAREE = USERS.cryptoUser;

/** Makes a real daemon change key records, as its own code would for a client. */
export class RecordEditor {
  readonly #daemon: DaemonFixture;

  constructor(daemon: DaemonFixture) {
    this.#daemon = daemon;
  }

  /** Creates a live key that belongs to KMS's user. */
  async create(): Promise<HsmKeyId> {
    return ((await this.#ask('create', {})) as { key: HsmKeyId }).key;
  }

  /** For each HSM, whether the key's owner can still use it. */
  async works(key: HsmKeyId): Promise<readonly (boolean | null)[]> {
    return await this.allows(key, USERS.kms);
  }

  async destroy(key: HsmKeyId): Promise<void> {
    await this.#ask('destroy', { key });
  }

  /** @param entry the HSM that decides on the change */
  async change(key: HsmKeyId, change: RecordChange, entry?: string): Promise<void> {
    await this.#ask('change', { user: USERS.kms, key, change, entry });
  }

  /** For each HSM, whether it lets that user use the key; null if the HSM is not serving. */
  async allows(key: HsmKeyId, user: string = SHAREE): Promise<readonly (boolean | null)[]> {
    return (await this.#ask('allows', { user, key })) as (boolean | null)[];
  }

  /**
   * @throws KeyspanError with the daemon's error code, or KeyspanConnection if the daemon exited
   * meanwhile
   */
  async #ask(action: string, params: object): Promise<unknown> {
    const socketPath = join(this.#daemon.home.runtime, 'record-editor.sock');
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      request({ socketPath, path: `/${action}`, method: 'POST', agent: false }, resolve)
        .once('error', () => reject(new KeyspanError('KeyspanConnection')))
        .end(JSON.stringify(params));
    });
    const chunks: Buffer[] = [];
    for await (const chunk of response as AsyncIterable<Buffer>) chunks.push(chunk);
    const answer = JSON.parse(Buffer.concat(chunks).toString('utf8')) as { code?: unknown };
    if (response.statusCode === 200) return answer;
    throw new KeyspanError(isErrorCode(answer.code) ? answer.code : 'InternalFailure');
  }
}
