// How `encrypt`, `decrypt`, `sign`, `verify` and `call` reach KMS.
import type { KmsActions } from '../../client/client.js';
import { kmsActions } from '../../client/kms-actions.js';
import type { Answer } from '../../client/requests.js';
import { formatBase64 } from '../../core/bytes.js';
import { findClientFolderPath } from '../../core/home-paths.js';
import { findHome } from '../../home/find-home.js';
import { connectToCluster, type ConnectionKind } from '../../installation/cluster-client.js';
import { callOperator } from '../../installation/operator-client.js';
import { openInput } from '../../terminal/file-stream.js';
import { withProgress } from '../../terminal/progress.js';
import { chooseRegion, type RegionOptions } from './key-region.js';
import { forwardToKms } from './key-verbs.js';

interface KmsConnection {
  call(action: string, params: object): Promise<Answer>;
  close(): Promise<void>;
}

/**
 * Connects to KMS in the region of the options. Without a default cluster, keys can still be in key
 * stores. The operator socket reaches those, and so do the HSMs of any cluster.
 * @throws any error from `chooseRegion` or `connectToCluster`
 */
export async function connectToKms(
  given: RegionOptions,
  how: ConnectionKind,
): Promise<KmsConnection> {
  const options = { ...given, region: chooseRegion(given) };
  if (options.cluster !== undefined) return await connectToCluster(options, how);
  const folder = findClientFolderPath(options.home);
  if (folder !== undefined) {
    const { findKmsEntry } = await import('../../client/remote/cluster-access.js');
    const entry = await findKmsEntry(folder, options.region);
    return await connectToCluster({ ...options, ...entry }, how);
  }
  const { cluster } = await callOperator(findHome(options.home), 'Status');
  return cluster ? await connectToCluster(options, how) : useOperatorSocket(options, how);
}

function useOperatorSocket(options: RegionOptions, { isSetUp }: ConnectionKind): KmsConnection {
  const caller = { ...options, isDirect: !isSetUp };
  return {
    call: async (action, params) => ({
      result: await forwardToKms(caller, action, encodeBlobs(params)),
    }),
    close: async () => {},
  };
}

const encodeBlobs = (params: object): object =>
  Object.fromEntries(
    Object.entries(params).map(([name, value]) => [
      name,
      value instanceof Uint8Array ? formatBase64(value) : value,
    ]),
  );

/** @throws any error from `connectToKms` or `work` */
export async function withKms<T>(
  options: RegionOptions,
  work: (kms: KmsActions) => Promise<T>,
): Promise<T> {
  const connection = await connectToKms(options, { isSetUp: true });
  try {
    return await work(kmsActions(connection));
  } finally {
    await connection.close();
  }
}

/**
 * Runs `work` with a KMS client and the contents of a file.
 * @throws any error from `openInput` or `withKms`
 */
export async function sendFile<T>(
  options: RegionOptions & { readonly file: string; readonly output?: string | undefined },
  work: (kms: KmsActions, content: AsyncIterable<Uint8Array>) => Promise<T>,
): Promise<T> {
  using input = await openInput(options.file, options.output);
  return await withKms(options, (kms) => work(kms, withProgress(input.stream, input.totalBytes)));
}
