import { findDetail } from '../../core/errors/released-wording.js';
import { findHome } from '../../home/find-home.js';
import { listClusters } from '../../installation/cluster-selection.js';
import { callOperator } from '../../installation/operator-client.js';
import { summarizeTrouble } from '../../protocol/keyspan/key-actions.js';
import type { InstallationStatus } from '../../protocol/keyspan/operator.js';
import { adviseOnAbsentHsms } from '../absent-hsms.js';

interface Destination {
  readonly home: string | undefined;
  readonly region: string | undefined;
  /** the id of a custom key store */
  readonly keyStore: string | undefined;
}

/** Says how to bring HSMs back, if CreateKey has failed because too few are in service. */
export async function explainFailedCreation(
  failure: unknown,
  destination: Destination,
): Promise<string | undefined> {
  if (!(failure instanceof Error) || !mayLackHsms(failure)) return undefined;
  const status = await callOperator(findHome(destination.home), 'Status').catch(() => undefined);
  if (!status) return undefined;
  const id = findClusterId(status, destination);
  const cluster = listClusters(status).find((candidate) => candidate.id === id);
  const advice = cluster && adviseOnAbsentHsms(status, cluster);
  return advice && summarizeTrouble(advice);
}

const mayLackHsms = (error: Error): boolean =>
  findDetail(error)?.kind === 'too-few-hsms' ||
  ('code' in error && error.code === 'CloudHsmClusterInvalidConfigurationException');

function findClusterId(
  status: InstallationStatus,
  { region = status.region, keyStore }: Destination,
): string | undefined {
  if (keyStore !== undefined) return status.keyStores?.find(({ id }) => id === keyStore)?.cluster;
  const regions = (status.settings?.['regions'] ?? {}) as Readonly<Record<string, string>>;
  return regions[region] ?? status.cluster?.id;
}
