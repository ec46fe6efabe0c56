import { KeyspanError } from '../../core/errors.js';
import { findHome } from '../../core/system/home.js';
import { line } from '../../core/text/printable-text.js';
import type { CloudHsmHsm } from '../../protocol/aws/cloudhsm.js';
import type { SharedOptions } from '../global-options.js';
import { callOperator } from '../operator-client.js';
import { withHint } from '../terminal/error-text.js';
import { EXIT, note } from '../terminal/output.js';
import { confirm } from '../terminal/prompt.js';
import { AwsSteps } from './aws-steps.js';
import { findCluster, isForKms } from './selection.js';

export async function deleteCluster(
  options: SharedOptions & { readonly id: string; readonly yes?: boolean },
): Promise<number> {
  const { id } = options;
  const home = findHome(options.home);
  const status = await callOperator(home, 'Status');
  const cluster = findCluster(status, id);
  // the API would refuse only the last HSM, after the others are gone
  if (isForKms(status, id)) {
    const error = new KeyspanError('KeyspanRefused', `KMS keeps its keys in ${id}.`);
    throw withHint(error, '`keyspan down --delete` deletes the whole installation.');
  }
  const store = status.keyStores?.find((one) => one.cluster === id);
  const loss = store ? line` The keys of the key store ${store.name} will be unusable.` : '';
  const question = `Delete ${id} and its HSMs?${loss}`;
  if (!options.yes && !(await confirm(question))) {
    note('Nothing was changed.');
    return EXIT.failed;
  }
  const steps = new AwsSteps(options, status, cluster);
  const hsms = (await steps.describeCluster(id))?.Hsms ?? [];
  // the last HSM makes the final backup, so it must be one that is in service
  const rank = ({ State }: CloudHsmHsm): number => Number(State === 'ACTIVE');
  for (const hsm of hsms.toSorted((a, b) => rank(a) - rank(b))) await deleteHsm(steps, id, hsm);
  if (cluster.state !== 'DELETE_IN_PROGRESS')
    await steps.cloudHsm('DeleteCluster', { ClusterId: id });
  await steps.waitFor(`${id} to be deleted`, async () => !(await steps.describeCluster(id)));
  const { backups } = await callOperator(home, 'BackupList');
  const backup = backups.findLast((one) => one.cluster === id && !one.state.includes('DELET'))?.id;
  const undo = backup ? `\nTo restore it, run: keyspan cluster create --from-backup ${backup}` : '';
  return steps.finish({ id, backup }, `Deleted ${id}.${undo}`);
}

/** @throws KeyspanError KeyspanRefused if the HSM stays, because keys would be lost with it */
async function deleteHsm(
  steps: AwsSteps,
  id: string,
  { HsmId, State }: CloudHsmHsm,
): Promise<void> {
  if (State !== 'DELETE_IN_PROGRESS') await steps.cloudHsm('DeleteHsm', { ClusterId: id, HsmId });
  await steps.waitFor(`${HsmId} to be deleted`, async () => {
    const hsm = (await steps.describeCluster(id))?.Hsms?.find((one) => one.HsmId === HsmId);
    if (!hsm || hsm.State === 'DELETE_IN_PROGRESS') return !hsm;
    throw new KeyspanError('KeyspanRefused', `${id} still has ${HsmId}. ${hsm.StateMessage ?? ''}`);
  });
}
