// The entry point of the image that replaces LocalStack, with the variables of its manual.
import { writeFileSync } from 'node:fs';
import { isRegion } from '../../core/arn.js';
import { KeyspanError } from '../../core/errors.js';
import { isKmsKeyId } from '../../core/ids.js';
import type { Home } from '../../core/home-paths.js';
import { findHome } from '../../home/find-home.js';
import { line } from '../../core/text/printable-text.js';
import { callOperator } from '../../installation/operator-client.js';
import { findRestartSocket, SERVICE_NAMES } from '../../protocol/aws/hooks.js';
import type { InstallationStatus } from '../../protocol/keyspan/operator.js';
import { parseAddress } from '../../settings/setting-types.js';
import { EXIT, print } from '../../terminal/output.js';
import { up, type UpOptions } from '../installation/up.js';
import { Hooks } from './hooks.js';
import { offerRestart } from './restart.js';
import { describeStart, placeHome, readUnquoted, standIn, warnOfUnusedSeeds } from './stand-in.js';

const HOOK_STATE = '/tmp/keyspan-hooks.json';
/** container/localstack/awslocal reads it */
const ENDPOINT_FILE = '/tmp/keyspan-endpoint';
const NAMES = ['localstack', 'localhost.localstack.cloud', 's3.localhost.localstack.cloud'];

/** Each of LocalStack's variables may have its name as a prefix. */
const read = (name: string): string | undefined =>
  readUnquoted(`LOCALSTACK_${name}`) ?? readUnquoted(name);

const readList = (name: string): string[] => read(name)?.match(/[^\s,]+/g) ?? [];

/** It listens on every address of the container, whichever one is given. */
function readPorts(): string[] {
  const given = readList('GATEWAY_LISTEN').map((one) => {
    const address = parseAddress(one.replace(/^:/, '0.0.0.0:'));
    if (address) return String(address.port ?? 4566);
    throw new KeyspanError('KeyspanConfig', line`GATEWAY_LISTEN has ${one}, and not HOST:PORT.`);
  });
  return given.length > 0 ? [...new Set(given)] : [read('EDGE_PORT') ?? '4566'];
}

/** LocalStack takes any text as a `_custom_id_`. */
async function warnOfKeyIds(home: Home): Promise<void> {
  const { keys } = await callOperator(home, 'KeyList', {});
  const free = keys.find(({ id }): boolean => !isKmsKeyId(id));
  if (free) print(line`Warning: AWS's key ids are UUIDs in lower case, unlike ${free.id}.`);
}

export async function replaceLocalStack(options: UpOptions): Promise<number> {
  const [port, ...otherPorts] = readPorts();
  const hosts = [readUnquoted('LOCALSTACK_HOST'), read('HOSTNAME_EXTERNAL')];
  const names = [...NAMES, ...hosts.flatMap((one = '') => parseAddress(one)?.host ?? [])];
  const region = [read('DEFAULT_REGION'), read('AWS_DEFAULT_REGION')].find(
    (one) => one && isRegion(one),
  );
  standIn('LocalStack', options, {
    port,
    region,
    account: '000000000000',
    names: names.join(),
    hookState: HOOK_STATE,
  });
  // before version 3, LocalStack could run local-kms with its seed
  warnOfUnusedSeeds(options, read('KMS_SEED_PATH'));
  const lacking = readList('SERVICES')
    .map((one) => one.replace(/:\d+$/, '').toLowerCase())
    .filter((one) => !SERVICE_NAMES.includes(one));
  if (lacking.length > 0)
    print(line`Warning: Keyspan does not emulate these SERVICES: ${lacking.join(', ')}.`);
  if (otherPorts.length > 0)
    print(`Warning: Keyspan listens only on the first port of GATEWAY_LISTEN, ${port}.`);
  const isKept = /^(?:1|true)$/i.test(read('PERSISTENCE') ?? '');
  placeHome(isKept ? '/var/lib/localstack/keyspan' : undefined);

  const hooks = new Hooks(HOOK_STATE, read('INIT_SCRIPTS_PATH'));
  // the first process of a container ignores the signals that it does not handle
  const exit = (): never => process.exit(EXIT.ok);
  process.once('SIGTERM', exit).once('SIGINT', exit);
  await hooks.run('BOOT');
  await hooks.run('START');
  process.off('SIGTERM', exit).off('SIGINT', exit);
  const whenReady = async (status: InstallationStatus): Promise<void> => {
    const started = describeStart(status);
    writeFileSync(ENDPOINT_FILE, `${status.endpoints.aws} ${status.region}\n`);
    const variables = {
      AWS_ENDPOINT_URL: status.endpoints.aws,
      KEYSPAN_HOOK_REGION: status.region,
    };
    const home = findHome(options.home);
    await offerRestart(findRestartSocket(HOOK_STATE), hooks, {
      home: isKept ? undefined : home,
      setUp: async () => {
        if (!(await hooks.run('READY', variables))) return false;
        await warnOfKeyIds(home);
        print(started);
        // Testcontainers waits for this line
        print('Ready.');
        return true;
      },
    });
  };
  const stages = { whenReady, beforeStop: () => hooks.shutDown() };
  return await up({ ...options, ephemeral: !isKept, stages });
}
