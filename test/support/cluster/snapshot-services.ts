import {
  InstallationSnapshots,
  type InstallationSnapshotsOptions,
} from '../../../src/operator/snapshots/installation-snapshots.js';

type Options = Pick<InstallationSnapshotsOptions, 'store' | 'sealer' | 'clusters'> &
  Partial<Pick<InstallationSnapshotsOptions, 'guard'>>;

const nothing = (): void => undefined;
const retainFiles = async (copy: () => Promise<object>) => ({
  ...(await copy()),
  releaseFiles: nothing,
});
const ABSENT_SERVICES = {
  kms: {
    write: nothing,
    forget: nothing,
    settle: nothing,
    holdAttachments: (restore: () => unknown) => restore(),
  },
  s3: {
    load: async () => ({
      retainFiles,
      holdCommits: (restore: () => unknown) => restore(),
      restoreFiles: (_: object, commit: () => unknown) => commit(),
    }),
  },
  events: { operatorEvent: nothing },
  guard: { noteChange: nothing, requireRestorable: nothing },
};

/** Snapshots of a store and its clusters, for tests in which KMS and S3 do not run. */
export function openSnapshots(options: Options): InstallationSnapshots {
  const complete = { ...ABSENT_SERVICES, ...options };
  return new InstallationSnapshots(complete as unknown as InstallationSnapshotsOptions);
}
