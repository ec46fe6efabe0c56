import { execFile } from 'node:child_process';
import { rmSync } from 'node:fs';
import { promisify } from 'node:util';
import { KeyspanError, type ErrorCode } from '../../core/errors.js';
import { packageFile } from '../../core/package-file.js';
import { KEEP_UNKNOWN_KEYS } from '../../core/recovery/recovery-advice.js';
import { isHome, isPermanent } from '../../home/home-contents.js';
import { findHome } from '../../home/find-home.js';
import { parseStoreUrl } from '../../core/text/store-url.js';
import { requireOwnHome } from '../../home/home-owner.js';
import { callLongRunning } from '../../installation/operator-client.js';
import { ownNode } from '../../core/processes/distribution.js';
import type { Command } from '../command.js';
import type { ClusterOptions, SharedOptions } from '../../terminal/global-options.js';
import { clusterOption } from '../shared-options.js';
import { note, printResult } from '../../terminal/output.js';
import { addHome } from '../../terminal/advised-home.js';

export function define(program: Command): void {
  const store = program.add('store', "the installation's database");
  store
    .add('adopt', 'continue with a database that you restored from an old copy')
    .addOption(clusterOption())
    .handle(adoptStore);
  store
    .add('move', "move a stopped installation's database to etcd, or back to SQLite")
    .requiredOption(
      '--to <store>',
      '`sqlite` or etcd://HOST:PORT; separate several etcd hosts with commas',
    )
    .handle(moveStore);
}

async function adoptStore(options: ClusterOptions): Promise<number> {
  const status = await callLongRunning(findHome(options.home), 'StoreAdopt', {
    cluster: options.cluster,
  });
  const text = 'The store was accepted. The HSMs will be repaired to match it.';
  const code = printResult(options, status, text);
  if (!options.json) note(addHome(`${NEWER_KEYS}\n${OLDER_SETTINGS}`));
  return code;
}

const NEWER_KEYS = [
  'Keys that are newer than this store stay on the HSMs, as unknown copies.',
  KEEP_UNKNOWN_KEYS,
  'The files of newer S3 objects stay too.',
  '`keyspan cluster discard-unknown --all` would destroy the newer keys for good, and those files.',
].join('\n');

const OLDER_SETTINGS = [
  'Backups have their earlier settings again. Those that would expire now are marked NeverExpires.',
  'If you have changed a password since this copy, it stays valid, but Keyspan does not know it.',
].join('\n');

type MoveResult =
  | {
      readonly moved: {
        readonly store: string;
        readonly records: number;
        readonly notice?: string;
      };
    }
  | { readonly failed: { readonly code: ErrorCode; readonly message: string } };

/** Runs the move in a program of its own, because the command does not contain the store's code. */
async function moveStore(options: SharedOptions & { readonly to: string }): Promise<number> {
  if (options.to !== 'sqlite') parseStoreUrl(options.to);
  const home = findHome(options.home);
  requireOwnHome(home);
  if (!isHome(home) || !(await isPermanent(home))) {
    const message = `${home.root} is not a Keyspan home with a persistent installation.`;
    throw new KeyspanError('KeyspanRefused', message);
  }
  const args = [packageFile('dist/daemon/home/move-store.cjs'), home.root, options.to];
  const { stdout } = await promisify(execFile)(ownNode(), args);
  const result = JSON.parse(stdout) as MoveResult;
  if ('failed' in result) throw new KeyspanError(result.failed.code, result.failed.message);
  const { store, records, notice } = result.moved;
  if (notice !== undefined) note(notice);
  // they may name the old store, or be for several machines
  if (records > 0) rmSync(home.lastStart, { force: true });
  const text =
    records === 0
      ? `The records are already in ${store}.`
      : `Moved ${records} records to ${store}.`;
  return printResult(options, { store, records }, text);
}
