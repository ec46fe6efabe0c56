import type { Call } from '../../core/call.js';
import { deadlineIn } from '../../core/deadline.js';
import { KeyspanError } from '../../core/errors.js';
import type { HsmKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import type { Store } from '../../store/store.js';
import { requestFromAnyHsm, type Member } from '../records/member.js';
import type { Replicator } from './replicator.js';

/**
 * CloudHSM's CSRs use RSA-2048. Keyspan signs the default cluster's certificate and uses P-256
 * for it, which is much faster to generate and makes connections cheaper.
 */
export type ClusterKeyAlgorithm = 'RSA-2048' | 'P-256';

/** The parts of a cluster needed to generate its certificate key. */
interface ClusterParts {
  readonly members: readonly Member[];
  readonly replicator: Replicator;
  readonly store: Store;
}

/** Generates the key for a cluster's certificate and replicates it like any new key. */
export async function makeClusterKey(
  { members, replicator, store }: ClusterParts,
  algorithm: ClusterKeyAlgorithm,
): Promise<HsmKeyId> {
  const elliptic = algorithm === 'P-256';
  const call: Call = {
    requestId: 'cluster-key',
    deadline: deadlineIn(LIMITS.work_timeout_ms),
  };
  const creator = members.find((member) => member.channel);
  if (!creator) throw new KeyspanError('VaultUnavailable');
  const prepared = await replicator.create(
    'cluster-key',
    (keyId) =>
      creator.ask(
        'generate',
        { keyId, kind: 'cluster-key', elliptic, label: 'cluster' },
        call.deadline,
      ),
    call,
  );
  try {
    await store.commit(prepared.part);
  } catch (error) {
    prepared.abandon();
    throw error;
  }
  prepared.committed();
  return prepared.id;
}

/** Reads the cluster's private key (PKCS #8) from any member. The caller wipes it. */
export async function readClusterKey(
  members: readonly Member[],
  keyId: HsmKeyId,
): Promise<Uint8Array> {
  return (await requestFromAnyHsm(members, 'cluster-key', { keyId })).privateKey;
}
