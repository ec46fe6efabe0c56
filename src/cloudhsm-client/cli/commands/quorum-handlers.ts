import type { AdminService, QuorumService } from '../../../protocol/hsm/session.js';
import { usageError, type ClusterOptions, type Context } from '../context.js';
import { findReference, type KeyOptions } from './key-handlers.js';
import { writeApproval, writeUnsigned } from '../files/token-files.js';
import { readApprovalParam } from './user-handlers.js';

/** `quorum token-sign generate`: writes a token for others to sign. */
export async function generateToken(
  context: Context,
  options: KeyOptions & {
    readonly service: QuorumService;
    readonly token: string;
    readonly filter?: readonly string[];
  },
): Promise<unknown> {
  const { service, token: path, filter, clusterId } = options;
  const isOfKeys = service === 'key-usage' || service === 'key-management';
  if (isOfKeys !== (filter !== undefined)) {
    throw usageError(
      isOfKeys
        ? '--filter is required for this service'
        : '--filter applies only to the key-usage and key-management services',
    );
  }
  const key = filter && (await findReference(context, options, filter));
  const { tokens } = await context.session.act('QuorumGenerate', { service, key }, clusterId);
  if (service === 'registration') writeUnsigned(path, tokens);
  else writeApproval(path, { service, key }, tokens);
  return { path };
}

/** `quorum token-sign list` */
export function listTokens({ session }: Context, options: ClusterOptions): Promise<unknown> {
  return session.query('QuorumList', options.clusterId);
}

/** `quorum token-sign list-quorum-values` */
export function listValues({ session }: Context, options: ClusterOptions): Promise<unknown> {
  return session.query('QuorumListValues', options.clusterId);
}

/** `quorum token-sign set-quorum-value` */
export async function setValue(
  { session }: Context,
  options: ClusterOptions & {
    readonly service: AdminService;
    readonly value: string;
    readonly approval?: string;
  },
): Promise<string> {
  const { service, value, clusterId } = options;
  if (!/^[1-8]$/.test(value)) throw usageError('--value must be a whole number from 1 to 8');
  const params = { service, value: Number(value), ...readApprovalParam(options) };
  await session.act('QuorumSetValue', params, clusterId);
  return 'Set quorum value successful';
}

/** `quorum token-sign delete` */
export async function deleteTokens(
  { session }: Context,
  options: ClusterOptions & { readonly scope: 'user' | 'all' },
): Promise<string> {
  await session.act('QuorumDelete', { scope: options.scope }, options.clusterId);
  return 'Deletion of quorum token(s) successful';
}
