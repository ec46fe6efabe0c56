import { rootArn } from '../../core/arn.js';
import { newCall } from '../../core/call.js';
import { within } from '../../core/deadline.js';
import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { inspectClaim, verifyHsmIdentity } from '../server/certificate-report.js';
import type { ViewHandlers } from '../server/page-actions.js';
import { parsePrincipal } from '../../auth/principal.js';
import { digestLosses, watchLosses } from '../../operator/clock-losses.js';
import { listDue } from './due-list.js';
import { objectViews } from './object-views.js';
import { userViews } from './user-views.js';
import type { ServiceViews, ViewParts } from './console-parts.js';

/** The console's own actions (src/protocol/console/api.ts). */
export const createViews = (parts: ViewParts): ServiceViews => ({
  ...certificateViews(parts),
  ...objectViews(parts.s3, (arn) => parts.kms.inventory.listAliases(arn)),
  ...userViews(parts.hsms.control),
  ClockPreview: async ({ byMs }) => {
    const { hsms, kms, simulated } = parts;
    const effects = await watchLosses({ ...hsms, kms, simulated })(byMs);
    return { ...effects, digest: digestLosses(effects) };
  },
  CloudHsmCall: callCloudHsm(parts),
  DueList: async () => ({ nowMs: parts.simulated(), items: listDue(parts) }),
  KeyStoreList: async () => ({ stores: parts.listKeyStores() }),
  PrincipalList: async ({ account }) => {
    const { directory } = parts.callers;
    const arns = [...directory.users(account), ...directory.roles(account)].map(({ arn }) => arn);
    return { principals: [rootArn(account), ...arns].slice(0, LIMITS.console_principals_max) };
  },
  UserKeyCopies: async ({ session: token, key: reference }) => {
    const { cluster, session } = parts.dataPlane.useOperatorLogin(token);
    const search = { filter: { reference, attributes: {} }, limit: 1, verbose: false };
    const [holding, lacking]: [string[], string[]] = [[], []];
    const asked = parts.hsms.control.find(cluster.id).members.map(async ({ id }) => {
      const { total } = await session.runOn(id, 'key-find', search, newCall());
      (total > 0 ? holding : lacking).push(id);
    });
    await Promise.allSettled(asked);
    return { holding, lacking };
  },
});

function callCloudHsm(parts: ViewParts): ViewHandlers['CloudHsmCall'] {
  return async (
    { action, params, account = parts.hsms.account, region = parts.hsms.region },
    sourceIp,
  ) => {
    const origin = { sourceIp, isSecure: false, userAgent: 'keyspan-console' };
    const caller = { principal: parsePrincipal(rootArn(account)), region, origin };
    const operations = await parts.cloudHsm.load();
    const call = newCall(LIMITS.work_timeout_ms);
    return await within(operations.perform(action, params, caller, call), call.deadline, action);
  };
}

function certificateViews({
  hsms: { control },
  secrets,
  simulated,
}: ViewParts): Pick<ViewHandlers, 'VerifyHsmIdentity' | 'InspectClaim'> {
  const noCsr = (id: string): Error =>
    new KeyspanError('KeyspanRefused', `${id} has no certificate signing request.`);
  return {
    VerifyHsmIdentity: async ({ cluster }) => {
      const { ceremony } = control.find(cluster).record;
      if (!ceremony) throw noCsr(cluster);
      const { certificate: aws } = await secrets.authority('aws');
      const { certificate: manufacturer } = await secrets.authority('manufacturer');
      return verifyHsmIdentity(ceremony, { aws, manufacturer });
    },
    InspectClaim: async ({ cluster, claim }) => {
      const { ceremony, certificate, trustAnchor } = control.find(cluster).record;
      const key = ceremony?.hsmCertificate ?? certificate;
      if (key === null) throw noCsr(cluster);
      const recorded = { signedCert: certificate ?? '', trustAnchor: trustAnchor ?? '' };
      return await inspectClaim(claim ?? recorded, { key, nowMs: simulated() });
    },
  };
}
