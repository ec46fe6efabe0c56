import { rootArn } from '../core/arn.js';
import { deadlineIn } from '../core/deadline.js';
import { KeyspanError } from '../core/errors.js';
import type { Clusters } from '../cluster/clusters.js';
import { newRequestId, type HsmKeyId } from '../core/ids.js';
import { LIMITS } from '../core/limits.js';
import type { Kms } from '../aws/kms/kms.js';
import { isSlow } from '../protocol/aws/kms.js';
import { DIRECT_USER_AGENT } from '../protocol/keyspan/key-actions.js';
import { LOCAL_ORIGIN } from '../aws/endpoint/service.js';
import type { OperatorHandlers } from './server.js';
import { findCaller, requirePrincipal, type CallerParts } from './operator-caller.js';
import { diagnoseKmsKey } from './diagnosis/key-troubles.js';
import { StoreComparer, type ComparisonParts } from './diagnosis/store-comparison.js';

interface KeyParts extends CallerParts, ComparisonParts {
  readonly kms: Kms;
  readonly clusters: Pick<Clusters, 'get' | 'all'>;
  /** the installation's region */
  readonly region: string;
}

/** The `door` label of the operator's KMS requests in audit records and metrics. */
const ENDPOINT_LABEL = 'operator';
/** Nobody can listen in on the socket, so policies that require TLS accept it. */
const ORIGIN = { ...LOCAL_ORIGIN, isSecure: true };
const DIRECT_ORIGIN = { ...ORIGIN, userAgent: DIRECT_USER_AGENT };
const REPLACING_ACTIONS = ['PutKeyPolicy', 'UpdateKeyDescription', 'DeleteAlias'];

/** The actions of `keyspan key`. */
export function keyHandlers(parts: KeyParts) {
  const { kms, clusters } = parts;
  const comparer = new StoreComparer(parts);
  return {
    KeyList: async (query) => kms.inventory.list(query),
    KeyShow: async ({ key, ...place }) => {
      const found = kms.inventory.find(kms.inventory.toReference(key), place, parts);
      const details = kms.inventory.describe(found, (vault, id) =>
        listHolders(clusters, vault, id as HsmKeyId),
      );
      const trouble = await parts.recovery.losses.diagnose(() => diagnoseKmsKey(parts, found));
      return { ...details, trouble };
    },
    CiphertextLocate: async ({ ciphertext, cluster }) => ({
      regions: kms.inventory.locateCiphertext(ciphertext),
      defaultRegion: clusters.get(cluster ?? '')?.record.region ?? parts.region,
    }),
    KeyStoreCompare: ({ id }) => comparer.compare(id),
    KeyStoreCheck: async ({ id, cluster }) => {
      await kms.checkKeyStore(id, cluster);
      return {};
    },
    PrincipalShow: async ({ name, account = parts.account }) => ({
      arn: requirePrincipal({ callers: parts.callers, account }, name).principal.arn,
    }),
    KmsCall: async ({
      action,
      params,
      as,
      accessKey,
      isDirect,
      proxyCa,
      replaces,
      region = parts.region,
    }) => {
      if (replaces !== undefined && !REPLACING_ACTIONS.includes(action)) {
        const message = `Only ${REPLACING_ACTIONS.join(', ')} take "replaces".`;
        throw new KeyspanError('KeyspanUsage', message);
      }
      const principal = findCaller(parts, as ?? rootArn(parts.account), accessKey);
      const { request_timeout_ms: usual, work_timeout_ms: long } = LIMITS;
      const deadline = deadlineIn(isSlow(action, params) ? long : usual);
      const call = { requestId: newRequestId(), deadline, proxyCa, replaces, isSetUp: !isDirect };
      const { vpcEndpoint } = parts.callers;
      const origin = { ...(isDirect ? DIRECT_ORIGIN : ORIGIN), vpcEndpoint };
      const caller = { principal, region, origin };
      return await kms.perform(action, params, 'json', caller, call, ENDPOINT_LABEL);
    },
  } satisfies Partial<OperatorHandlers>;
}

/** @param vault the id of a cluster, or of an external key store, which has HSM keys in one */
function listHolders(clusters: KeyParts['clusters'], vault: string, key: HsmKeyId): string[] {
  const cluster = clusters.get(vault) ?? clusters.all.find(({ ledger }) => ledger.get(key));
  if (cluster?.ledger.get(key)?.state !== 'live') return [];
  // what an HSM holds is unknown while it is out of service
  const without = cluster.missingCopies.hsmsWithout(key);
  return cluster.members
    .filter(({ id, channel }) => channel && !without?.has(id))
    .map(({ id }) => id);
}
