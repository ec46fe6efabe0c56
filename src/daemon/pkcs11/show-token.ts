import { findTokenCluster } from '../../cluster/partitions/token-cluster.js';
import type { ServedCluster } from '../../cluster/served-cluster.js';
import { KeyspanError } from '../../core/errors.js';
import { CKU } from '../../core/pkcs11.js';
import { line } from '../../core/text/printable-text.js';
import type { OperatorHandlers } from '../../operator/server.js';
import { describeToken, encodePin, requireToken } from '../../operator/token-actions.js';
import type { TokenContents, TokenStatus } from '../../protocol/keyspan/operator.js';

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
  throw refusePin(token);
}

/** @throws the errors of `showToken`, and KeyspanRefused if the token has such an object */
export async function importIntoToken(
  clusters: readonly ServedCluster[],
  { serial, pin: given, ...material }: Parameters<OperatorHandlers['TokenImport']>[0],
): Promise<TokenContents> {
  const partition = requireToken(findTokenCluster(clusters)?.partitions.list(), serial);
  const { listTemplates } = await import('../../pkcs11/softhsm/import-templates.js');
  const { createObjects } = await import('../../pkcs11/softhsm/inspection.js');
  const templates = listTemplates(material);
  const pin = encodePin(given, 'PIN');
  const objects = await createObjects(partition, pin, templates).finally(() => pin.fill(0));
  const token = describeToken(partition);
  if (objects) return { token, objects, total: objects.length };
  throw refusePin(token);
}

/** @throws the errors of `showToken` */
export async function changeTokenPin(
  clusters: readonly ServedCluster[],
  { serial, role, ...given }: Parameters<OperatorHandlers['TokenChangePin']>[0],
): Promise<TokenStatus> {
  const partition = requireToken(findTokenCluster(clusters)?.partitions.list(), serial);
  const { changeUserPin } = await import('../../pkcs11/softhsm/inspection.js');
  const [user, name] = role === 'so' ? [CKU.SO, 'SO PIN'] : [CKU.USER, 'PIN'];
  const [pin, newPin] = [encodePin(given.pin, name), encodePin(given.newPin, 'PIN')];
  const isChanged = await changeUserPin(partition, { user, pin }, newPin).finally(() => {
    pin.fill(0);
    newPin.fill(0);
  });
  const token = describeToken(partition);
  if (isChanged) return token;
  if (role === 'user') throw refusePin(token);
  throw new KeyspanError('KeyspanRefused', line`The token ${token.label} has another SO PIN.`);
}

function refusePin(token: TokenStatus): KeyspanError {
  const reason = token.hasPin ? 'has another PIN' : 'has no user PIN yet';
  return new KeyspanError('KeyspanRefused', line`The token ${token.label} ${reason}.`);
}
