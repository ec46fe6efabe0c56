import { closeSync, fstatSync, openSync } from 'node:fs';
import { devNull } from 'node:os';
import type { Duplex } from 'node:stream';
import { parseArgs } from 'node:util';
import { openPkcs11Stream } from '../../client/pkcs11-stream.js';
import { KeyspanError } from '../../core/errors.js';
import { BRIDGE_FAILED, type BridgedComponent } from '../../protocol/keyspan/cloudhsm-client.js';
import { pump } from './stdio.js';
import { EXIT } from '../../terminal/output.js';
import { ClientLog } from './client-log.js';
import { COMPONENTS } from '../components.js';
import { readCallerConfig, readConfig, type LoadedConfig } from '../config-file.js';
import { listClusters, LoggedError, type ConfiguredCluster } from '../configured-cluster.js';
import type { Layout } from '../layout.js';
import { SlotRouter } from './slot-router.js';

const STDERR = 2;

interface Bridge {
  readonly layout: Layout;
  readonly component: BridgedComponent;
}

/**
 * Connects one application to its clusters. The components have no TLS of their own, so they start
 * this program and talk to its standard input and output.
 * @param args `--config PATH` for another file than the component's, or `--config-json JSON`
 * @returns the exit code
 */
export async function runBridge(bridge: Bridge, args: readonly string[]): Promise<number> {
  const { layout, component } = bridge;
  let log = new ClientLog(`cloudhsm_${component}`);
  try {
    const loaded = listClusters(layout, component, loadConfig(bridge, args));
    log = loaded.log;
    const stream = await connectAll(component, loaded.clusters);
    stream.on('error', ({ message }) => log.write('error', `HSM is disconnected: ${message}`));
    if (!log.usesTerminal) stream.once('data', releaseErrorPipe);
    await pump(stream, { input: process.stdin, output: process.stdout });
    return EXIT.ok;
  } catch (error) {
    const { message } = error as Error;
    if (!(error instanceof LoggedError)) log.write('error', message);
    process.stdout.write(Buffer.concat([Buffer.of(BRIDGE_FAILED), Buffer.from(message)]));
    return EXIT.failed;
  }
}

/**
 * A server that becomes a daemon closes its standard error, but the bridge has inherited it.
 * Whoever started the server would then wait forever for the end of its output.
 */
function releaseErrorPipe(): void {
  const stats = fstatSync(STDERR);
  if (!stats.isFIFO() && !stats.isSocket()) return;
  closeSync(STDERR);
  // takes the lowest free descriptor
  openSync(devNull, 'w');
}

function loadConfig({ layout, component }: Bridge, args: readonly string[]): LoadedConfig {
  const options = { config: { type: 'string' }, 'config-json': { type: 'string' } } as const;
  const { config, 'config-json': json } = parseArgs({ args: [...args], options }).values;
  const path = config ?? layout.config(component);
  return json === undefined ? readConfig(path) : readCallerConfig(json, path);
}

/** The application does not start unless all its clusters can be reached. */
async function connectAll(
  component: BridgedComponent,
  clusters: readonly ConfiguredCluster[],
): Promise<Duplex> {
  if (clusters.length > 1 && !COMPONENTS[component].takesSeveralClusters) {
    throw new KeyspanError('KeyspanConfig', `cloudhsm-${component} takes only one cluster`);
  }
  const results = await Promise.allSettled(
    clusters.map((cluster, at) => {
      const settings = { ...cluster.settings, component, slot: at + 1 };
      return cluster.connect(({ mtls, credentials, ...access }) =>
        openPkcs11Stream({ ...access, ...mtls, cloudHsm: { settings, credentials } }),
      );
    }),
  );
  const streams = results.flatMap((result) => (result.status === 'fulfilled' ? result.value : []));
  const failure = results.find((result) => result.status === 'rejected');
  if (!failure) return streams.length === 1 ? (streams[0] as Duplex) : new SlotRouter(streams);
  for (const stream of streams) stream.destroy();
  throw failure.reason;
}
