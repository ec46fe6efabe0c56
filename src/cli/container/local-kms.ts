// The entry point of the image that replaces local-kms, with the variables of its README.
import { constants, existsSync } from 'node:fs';
import { join } from 'node:path';
import { line } from '../../core/text/printable-text.js';
import type { InstallationStatus } from '../../protocol/keyspan/operator.js';
import { print } from '../../terminal/output.js';
import { up, type UpOptions } from '../installation/up.js';
import {
  describeStart,
  permits,
  placeHome,
  readUnquoted,
  standIn,
  warnOfUnusedSeeds,
} from './stand-in.js';

/** Older versions had the names without `KMS_`. */
const read = (name: string): string | undefined =>
  readUnquoted(`KMS_${name}`) ?? readUnquoted(name);

export async function replaceLocalKms(options: UpOptions): Promise<number> {
  const [account, region] = [read('ACCOUNT_ID') ?? '111122223333', read('REGION') ?? 'eu-west-2'];
  const [seed, data] = [read('SEED_PATH') ?? '/init/seed.yaml', read('DATA_PATH') ?? '/data'];
  const hasSeed = permits(seed, constants.R_OK);
  standIn('local-kms', options, {
    port: readUnquoted('PORT') ?? '8080',
    account,
    region,
    singleAccount: 'true',
    singleRegion: 'true',
    seed: hasSeed ? seed : undefined,
  });
  if (!hasSeed && (read('SEED_PATH') || existsSync(seed)))
    print(line`Warning: there is no seed at ${seed}, or it cannot be read.`);
  warnOfUnusedSeeds(options, seed);
  if (existsSync(join(data, 'CURRENT')))
    print(line`Warning: Keyspan cannot read the keys that local-kms has stored in ${data}.`);
  // local-kms does not find its keys either once their account or region has changed
  placeHome(join(data, `keyspan-${account}-${region}`));
  const whenReady = (status: InstallationStatus): void => {
    print(describeStart(status));
    // projects wait for this line
    print(`Local KMS started on 0.0.0.0:${new URL(status.endpoints.aws).port}`);
  };
  return await up({ ...options, stages: { whenReady } });
}
