import { findTokenCluster } from '../../cluster/partitions/token-cluster.js';
import type { ServedCluster } from '../../cluster/served-cluster.js';
import { KeyspanError } from '../../core/errors.js';
import { line } from '../../core/text/printable-text.js';
import type { OperatorHandlers } from '../../operator/server.js';
import { describeToken, encodePin, requireToken } from '../../operator/token-actions.js';
import type { TokenContents } from '../../protocol/keyspan/operator.js';

/** @throws KeyspanError KeyspanRefused for a wrong PIN, KeyspanUsage, VaultUnavailable */
export async function showToken(
  clusters: readonly ServedCluster[],
  { serial, pin: given, limit }: Parameters<OperatorHandlers['TokenShow']>[0],
): Promise<TokenContents> {
  const partition = requireToken(findTokenCluster(clusters)?.partitions.list(), serial);
  const token = describeToken(partition);
  const { listObjects } = await import('../../pkcs11/softhsm/inspection.js');
  const pin = given === undefined ? undefined : encodePin(given, 'PIN');
  const contents = await listObjects(partition, { pin, limit }).finally(() => pin?.fill(0));
  if (contents) return { token, ...contents };
  const reason = token.hasPin ? 'has another PIN' : 'has no user PIN yet';
  throw new KeyspanError('KeyspanRefused', line`The token ${token.label} ${reason}.`);
}
