import { KeyspanError, isKeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { HsmFields } from '../../protocol/hsm/frames.js';
import { formatAnchorReference } from '../../protocol/hsm/mtls-frames.js';
import type { ListedAnchor } from '../../protocol/hsm/session-results.js';
import type { Approval } from '../../protocol/hsm/user-schemas.js';
import type { ClusterRecord } from '../records/cluster.js';
import { compareAllHsms, type ChangeTurns, type QueriedMember } from '../sessions/hsm-queries.js';
import type { Mtls } from '../trust/mtls.js';
import { checkOutcomes, type UserSession } from './user-changes.js';

/** The parts of a running cluster that this file needs. */
interface MtlsCluster {
  readonly record: Pick<ClusterRecord, 'hsmType'>;
  readonly members: readonly QueriedMember[];
  readonly holdsKmsKeys: boolean;
  readonly mtls: Mtls;
  readonly users?: ChangeTurns;
}

/** An admin's login. */
export interface MtlsAdmin {
  readonly cluster: MtlsCluster;
  readonly session: Pick<UserSession, 'runOnEach'>;
}

const refusal = (message: string): KeyspanError => new KeyspanError('HsmMtlsRefused', message);

/** Merges the trust anchors of all active HSMs. */
export async function listAnchors(
  members: readonly QueriedMember[],
  changes?: ChangeTurns,
): Promise<ListedAnchor[]> {
  const answers = await compareAllHsms(members, 'mtls-policy', changes);
  const copies = answers.flatMap(({ result }) => result.anchors);
  const distinct = new Map(copies.map((anchor) => [JSON.stringify(anchor), anchor]));
  return [...distinct]
    .sort(([, a], [, b]) => a.reference - b.reference)
    .map(([name, { reference, certificate }]) => {
      const count = copies.filter((copy) => JSON.stringify(copy) === name).length;
      return {
        'certificate-reference': formatAnchorReference(reference),
        certificate,
        'cluster-coverage': count === answers.length ? 'full' : 'inconsistent',
      };
    });
}

/**
 * Registers a trust anchor on every active HSM. As in CloudHSM, repeating this repairs the HSMs
 * that lack the anchor, and reports an error even so.
 * @throws KeyspanError HsmMtlsRefused, mostly with CloudHSM's messages
 */
export async function registerAnchor(
  admin: MtlsAdmin,
  { pem, approval }: { readonly pem: string; readonly approval?: Approval | undefined },
): Promise<ListedAnchor> {
  const { mtls, members, users } = admin.cluster;
  const certificate = await readAnchor(pem);
  const { reference } = mtls.policy.anchors.find((one) => one.certificate === certificate) ?? {};
  const changed = await change(admin, 'mtls-register', { certificate, reference, approval });
  if (!changed.includes(true)) throw refusal('Invalid Certificate: Trust anchor already exists.');
  if (changed.includes(false)) {
    throw refusal('Certificate error received from Hsm. Trust anchor is already installed in Hsm.');
  }
  const listed = (await listAnchors(members, users)).find((one) => one.certificate === certificate);
  if (!listed) throw refusal('The trust anchor was deregistered in the meantime.');
  return listed;
}

/** @throws KeyspanError HsmMtlsRefused */
export async function deregisterAnchor(
  admin: MtlsAdmin,
  fields: HsmFields<'mtls-deregister'>,
): Promise<void> {
  if ((await change(admin, 'mtls-deregister', fields)).includes(true)) return;
  throw refusal(`No trust anchor has the reference ${formatAnchorReference(fields.reference)}.`);
}

/** @throws KeyspanError HsmMtlsRefused */
export async function setEnforcement(
  admin: MtlsAdmin,
  fields: HsmFields<'mtls-enforce'>,
): Promise<void> {
  if (fields.level === 'cluster' && admin.cluster.holdsKmsKeys) {
    throw refusal(
      'KMS keeps its keys in this cluster, and KMS does not support mtls. ' +
        'Enforce it on a cluster from CreateCluster.',
    );
  }
  await change(admin, 'mtls-enforce', fields);
}

const COMMANDS = {
  'mtls-register': 'Register trust anchor',
  'mtls-deregister': 'Deregister trust anchor',
  'mtls-enforce': 'Set mtls enforcement',
} as const;

/** @returns for each HSM, whether it lacked the change */
async function change<Op extends keyof typeof COMMANDS>(
  { cluster, session }: MtlsAdmin,
  operation: Op,
  fields: HsmFields<Op>,
): Promise<boolean[]> {
  if (cluster.record.hsmType === 'hsm1.medium') {
    throw refusal('mtls is not supported on hsm1.medium.');
  }
  try {
    const outcomes = await session.runOnEach(operation, fields);
    checkOutcomes(COMMANDS[operation], outcomes);
    return outcomes.map((one) => one.status === 'fulfilled' && one.value.isChanged);
  } finally {
    // also after a failure, because some HSMs may have made the change
    await cluster.mtls.refresh();
  }
}

async function readAnchor(pem: string): Promise<string> {
  const isOversized = (text: string): boolean =>
    Buffer.byteLength(text) > LIMITS.mtls_anchor_max_bytes;
  const oversized = refusal('Oversized Certificate: Certificate is too long');
  if (isOversized(pem)) throw oversized;
  const { checkMtlsAnchor } = await import('../../protocol/cloudhsm/trust-anchor.js');
  const certificate = await checkMtlsAnchor(pem, Date.now()).catch((error: unknown) => {
    throw isKeyspanError(error) ? refusal(`Invalid Certificate: ${error.message}`) : error;
  });
  // it grows if the file had longer lines
  if (isOversized(certificate)) throw oversized;
  return certificate;
}
