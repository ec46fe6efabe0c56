// What AWS's tools print about a sound cluster, and the review of changes to it.
import type { Review } from '../../../src/protocol/cloudhsm/review.js';
import { reviewCluster } from '../../../src/verdicts/review/review.js';

export const NOW = Date.parse('2027-03-01T00:00:00Z');
export const ID = 'cluster-aaaaaaaaaaa';
export const hsms = (...zones: string[]) =>
  zones.map((zone, at) => ({
    HsmId: `hsm-${at}`,
    State: 'ACTIVE',
    AvailabilityZone: `r-1${zone}`,
  }));
export const CLUSTER = { ClusterId: ID, State: 'ACTIVE', Hsms: hsms('a', 'b', 'c') };
export const BACKUP = {
  BackupId: 'b',
  BackupState: 'READY',
  ClusterId: ID,
  CreateTimestamp: NOW / 1_000,
};
export const cli = (data: object) => ({ error_code: 0, data });
export const admin = (username: string, more = {}) => ({
  username,
  role: 'admin',
  locked: 'false',
  quorum: [{ strategy: 'token-sign', status: 'enabled' }],
  ...more,
});
export const SOUND = {
  clusters: { Clusters: [CLUSTER] },
  backups: { Backups: [BACKUP] },
  users: cli({ users: [admin('admin'), admin('carol'), admin('dave')] }),
  values: cli({ user: 2, quorum: 2 }),
};

export const review = (changes: object, plan = {}): Promise<Review> => {
  const files = Object.entries({ ...SOUND, ...changes }).flatMap(([name, content]) => {
    const text = typeof content === 'string' ? content : JSON.stringify(content, null, 2);
    return content === undefined ? [] : { name, text, atMs: NOW };
  });
  return reviewCluster({ files, nowMs: NOW, production: true, ...plan });
};

export const withCluster = (fields: object) => ({
  clusters: { Clusters: [{ ...CLUSTER, ...fields }] },
});
