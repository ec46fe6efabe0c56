import { execFileSync } from 'node:child_process';
import { renameSync } from 'node:fs';
import { request, type IncomingMessage } from 'node:http';
import { join } from 'node:path';
import { USERS } from '../../src/cluster/records/new-cluster.js';
import { PROLOGUE } from '../../src/core/node-flags.js';
import { packageFile } from '../../src/core/package-file.js';
import { KeyspanError, isErrorCode } from '../../src/core/errors.js';
import type { HsmKeyId } from '../../src/core/ids.js';
import type { RecordChange } from '../../src/protocol/hsm/key-frames.js';
import type { DaemonFixture, FixtureOptions } from './daemon-fixture.js';

/** One file, as users' daemons are: its hundreds of modules would double the cost of a start. */
function bundle(): string {
  // two folders below the root, as `packageFile` needs it
  const path = packageFile('node_modules/.cache/keyspan-daemon-program.cjs');
  const file = `${path}.${process.pid}`;
  const options = JSON.stringify({
    input: packageFile('test/support/record-door.mjs'),
    platform: 'node',
    external: ['bufferutil', 'utf-8-validate', '@peculiar/x509', 'yaml', 'prom-client'],
    output: { file, format: 'cjs', codeSplitting: false, banner: PROLOGUE, comments: false },
  });
  // in another process: rolldown keeps 170 MB, which each later fork of this one would copy
  const program = `import('rolldown').then(({ build }) => build(${options}))`;
  execFileSync(process.execPath, ['--eval', program], { cwd: packageFile('.') });
  renameSync(file, path);
  return path;
}

/** How a daemon is started that has the door of `record-door.mjs`. */
export const WITH_RECORD_DOOR: FixtureOptions = { faults: true, program: bundle() };

/** The user whom keys are shared with, in these tests. */
export const SHAREE = USERS.cryptoUser;

/** Has a real daemon change records, as its own code would for a client. */
export class RecordDoor {
  readonly #daemon: DaemonFixture;

  constructor(daemon: DaemonFixture) {
    this.#daemon = daemon;
  }

  /** A new live key of KMS's user. */
  async create(): Promise<HsmKeyId> {
    return ((await this.#ask('create', {})) as { key: HsmKeyId }).key;
  }

  /** The owner's word: whether the HSMs still work with the key for whom it was made. */
  async works(key: HsmKeyId): Promise<readonly (boolean | null)[]> {
    return await this.allows(key, USERS.kms);
  }

  async destroy(key: HsmKeyId): Promise<void> {
    await this.#ask('destroy', { key });
  }

  /** @param entry the HSM that is to decide it */
  async change(key: HsmKeyId, change: RecordChange, entry?: string): Promise<void> {
    await this.#ask('change', { user: USERS.kms, key, change, entry });
  }

  /** For each HSM, whether it lets that user work with the key; null if it does not serve. */
  async allows(key: HsmKeyId, user: string = SHAREE): Promise<readonly (boolean | null)[]> {
    return (await this.#ask('allows', { user, key })) as (boolean | null)[];
  }

  /** @throws KeyspanError of the daemon's code, or KeyspanConnection when it ended meanwhile */
  async #ask(action: string, params: object): Promise<unknown> {
    const socketPath = join(this.#daemon.home.runtime, 'record-door.sock');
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
