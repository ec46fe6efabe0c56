import { openPkcs11Stream } from '../../client/pkcs11-stream.js';
import { KeyspanError } from '../../core/errors.js';
import { pump } from '../pkcs11/stdio.js';
import { EXIT } from '../terminal/output.js';
import { ClientLog } from './client-log.js';
import { loadClusters, LoggedError } from './configured-cluster.js';
import type { Layout } from './layout.js';

const ONE_SLOT = "Keyspan's library has one slot, so it takes only one cluster";

/**
 * Connects one application to its cluster. `libcloudhsm_pkcs11.so` has no TLS of its own, so it
 * starts this program and talks to its standard input and output.
 * @returns the exit code
 */
export async function runBridge(layout: Layout): Promise<number> {
  let log = new ClientLog('cloudhsm_pkcs11');
  try {
    const loaded = loadClusters(layout, 'pkcs11');
    log = loaded.log;
    const [cluster, second] = loaded.clusters;
    if (!cluster || second) throw new KeyspanError('KeyspanConfig', ONE_SLOT);
    const stream = await cluster.connect(({ mtls, credentials, ...access }) =>
      openPkcs11Stream({
        ...access,
        ...mtls,
        cloudHsm: { settings: cluster.settings, credentials },
      }),
    );
    stream.on('error', ({ message }) => log.write('error', `HSM is disconnected: ${message}`));
    await pump(stream, { input: process.stdin, output: process.stdout });
    return EXIT.ok;
  } catch (error) {
    if (!(error instanceof LoggedError)) log.write('error', (error as Error).message);
    return EXIT.failed;
  }
}
