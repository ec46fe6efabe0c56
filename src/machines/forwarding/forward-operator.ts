import { copyFile } from 'node:fs/promises';
import { wipe } from '../../core/bytes.js';
import { deadlineIn } from '../../core/deadline.js';
import { isKeyspanError, KeyspanError } from '../../core/errors.js';
import { replaceWithStream } from '../../core/files/stream-to-file.js';
import { LIMITS } from '../../core/limits.js';
import { readChunks, toFileError } from '../../core/text/input-file.js';
import type { Machine } from '../machine.js';
import type { OperatorHandlers } from '../../operator/server.js';
import {
  OPERATOR_ACTIONS,
  type OperatorAction,
  type SeedResult,
} from '../../protocol/keyspan/operator.js';
import type { Seed } from '../../operator/seeds/seed-file.js';
import { OPERATOR, SEED } from './calls.js';

/** Joining an HSM takes as long as its keys need, and the command has its own timeout. */
const eventually = (): number => deadlineIn(LIMITS.operator_long_timeout_ms);

/** Passes every action of the operator on to the leader, with the files that it names. */
export function forwardOperator(machine: Machine): OperatorHandlers {
  const forward = (action: OperatorAction) => (params: object) =>
    machine.leader.call(OPERATOR, { action, params }, eventually());
  const actions = Object.keys(OPERATOR_ACTIONS) as OperatorAction[];
  const all = Object.fromEntries(actions.map((action) => [action, forward(action)]));
  const withFile = (action: 'BackupExport' | 'BackupImport') => (params: { path: string }) =>
    machine.shared ? exchangeFile(machine, action, params) : forward(action)(params);
  return {
    ...all,
    BackupExport: withFile('BackupExport'),
    BackupImport: withFile('BackupImport'),
    Seed: async ({ path, mode }: Pick<Seed, 'mode'> & { path: string }) => {
      const { readSeed } = await import('../../operator/seeds/seed-file.js');
      return await forwardSeed(machine, { ...(await readSeed(path)), mode });
    },
  } as unknown as OperatorHandlers;
}

export async function forwardSeed({ leader }: Machine, seed: Seed): Promise<SeedResult> {
  try {
    return await leader.call(SEED, seed, eventually());
  } finally {
    for (const { materials } of seed.keys) wipe(...materials);
  }
}

/** An exported backup is encrypted, so it may pass through the shared directory. */
async function exchangeFile(
  { leader, shared }: Machine,
  action: 'BackupExport' | 'BackupImport',
  params: { readonly path: string },
): Promise<object> {
  const { path } = params;
  using file = (shared as NonNullable<typeof shared>).newFile();
  if (action === 'BackupImport') await asUsage(copyFile(path, file.path), path, 'read');
  const request = { action, params, file: file.name };
  const result = await leader.call(OPERATOR, request, eventually()).catch((error: unknown) => {
    if (!isKeyspanError(error)) throw error;
    const message = error.message.replace(new RegExp(`\\S*${file.name}`), () => path);
    throw new KeyspanError(error.code, message, { detail: error.detail });
  });
  if (action === 'BackupExport') {
    const target = { path, name: path, isPrivate: true };
    await asUsage(replaceWithStream(readChunks(file.path), target), path, 'written');
  }
  return result;
}

/** Reports a failure of the user's file as the user's mistake. */
async function asUsage(
  copying: Promise<unknown>,
  path: string,
  verb: 'read' | 'written',
): Promise<void> {
  try {
    await copying;
  } catch (cause) {
    const message = toFileError(cause, path, verb)?.message;
    throw message === undefined ? cause : new KeyspanError('KeyspanUsage', message, { cause });
  }
}
