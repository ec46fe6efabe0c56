// Decides whether a backup may lack the keys that no HSM could provide.
import { findRevival } from '../../core/advice.js';
import type { HsmKeyId } from '../../core/ids.js';
import { inlineSh } from '../../core/text/shell-words.js';
import { diagnoseMaterial, isInService } from '../keys/key-diagnosis.js';
import { describeLost } from '../repair/lost-keys.js';
import type { RunningCluster } from '../running-cluster.js';
import { askForLost } from './backup-questions.js';

/** @returns why the omitted keys may still exist; undefined if all are lost or given up */
export async function doubtLoss(
  cluster: RunningCluster,
  omitted: readonly HsmKeyId[],
): Promise<string | undefined> {
  const areLost = (): boolean =>
    cluster.omitGivenUp(omitted).every((key) => diagnoseMaterial(cluster, key) === 'material-lost');
  // the loss may be newer than the last round of repairs
  if (!areLost() && cluster.members.every(isInService)) await cluster.check(true);
  if (areLost()) return undefined;
  return (
    blameAbsentHsm(cluster) ?? `its HSMs did not provide ${omitted.length} of its keys. Try again`
  );
}

/** @returns why the next backup will be refused, as far as the repairs have found out */
export function foreseeDoubt(cluster: RunningCluster): string | undefined {
  const wanted = cluster.omitGivenUp(askForLost(cluster).wanted);
  return wanted.length > 0 ? blameAbsentHsm(cluster) : undefined;
}

function blameAbsentHsm({ members }: RunningCluster): string | undefined {
  const absent = members.find((member) => !isInService(member));
  if (!absent) return undefined;
  const { state } = absent.supervisor;
  const revival = findRevival({ id: absent.id, state });
  const doubt = `keys are missing on the active HSMs, but ${absent.id} is down and may have them`;
  if (!revival) return `${doubt}. It is ${state}, so try again when it is ACTIVE`;
  return `${doubt}. Run \`${revival.command}\``;
}

/** Which keys a backup that someone has asked for may lack. */
export interface Omissions {
  readonly skipLost: boolean;
  /** whether it must even have material that is given up, because a rollback deletes the rest */
  readonly needsGivenUp?: boolean;
}

/** @returns why a backup that someone has asked for is refused; undefined if it is not */
export async function objectToOmissions(
  cluster: RunningCluster,
  omitted: readonly HsmKeyId[],
  { skipLost, needsGivenUp }: Omissions,
): Promise<string | undefined> {
  if (omitted.length === 0) return undefined;
  const doubt = await doubtLoss(cluster, omitted);
  if (doubt) return doubt;
  if (omitted.some((key) => key === cluster.record.clusterKey)) {
    return 'no HSM has the key of its certificate, which a restored cluster needs';
  }
  const check = inlineSh`keyspan cluster check --cluster ${cluster.id}`;
  if (describeLost(omitted, cluster.ledger.all()).some(({ kind }) => kind === 'token')) {
    return `no HSM has the label and PINs of one of its tokens. ${check} shows what to do`;
  }
  const wanted = cluster.omitGivenUp(omitted);
  if (wanted.length === 0 && needsGivenUp) {
    return 'no active HSM has the material of a KMS key that is pending deletion';
  }
  if (skipLost || wanted.length === 0) return undefined;
  const backUp = inlineSh`keyspan backup create --cluster ${cluster.id} --skip-lost`;
  const loss = `it has lost ${wanted.length} of its keys, as ${check} shows`;
  return `${loss}. Back up the others with ${backUp}`;
}
