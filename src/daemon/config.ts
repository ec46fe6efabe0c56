import { parseArgs } from 'node:util';
import { KeyspanError } from '../core/errors.js';
import { newHome, type Home } from '../core/system/home.js';
import { readPasswordCost } from '../core/system/password-cost.js';
import type { AccessKeyPair } from '../auth/callers/access-keys.js';
import { areValidQuotas } from '../aws/kms/requests/request-quotas.js';
import { FLAGS } from '../settings/flags.js';
import { readSettings } from '../settings/read-settings.js';
import type { Settings } from '../settings/settings.js';

/** The settings (src/settings/settings.ts), and the home that they apply to. */
export interface DaemonConfig extends Omit<Settings, 'accessKeyId' | 'secretAccessKey'> {
  readonly home: Home;
  /** false if `hsms` is only the default */
  readonly hsmsGiven: boolean;
  /** false if `pkcs11Profile` is only the default */
  readonly pkcs11ProfileGiven: boolean;
  /** the access key of the account's root; if undefined, the existing key is kept */
  readonly accessKey?: AccessKeyPair | undefined;
}

/** @throws KeyspanError KeyspanConfig with a message that names the setting, or KeyspanUsage */
export async function readConfig(argv: readonly string[]): Promise<DaemonConfig> {
  const values = parseArguments(argv);
  const home = newHome(values['home'] as string | undefined);
  // the HSMs read this themselves, but validate it here before anything is created
  readPasswordCost();
  const flags = FLAGS.filter(({ long }) => long in values).map(
    ({ name, long, type, default: unset }) =>
      [name, type.kind === 'switch' ? !unset : values[long]] as const,
  );
  const { settings, sources } = await readSettings(home, Object.fromEntries(flags));
  const { accessKeyId, secretAccessKey, ...others } = settings;
  const { requestQuotas } = settings.kms;
  if (typeof requestQuotas === 'object' && !areValidQuotas(requestQuotas)) {
    const expected = 'true, or KMS actions with their requests per second';
    throw new KeyspanError('KeyspanConfig', `The setting kms.requestQuotas must be ${expected}.`);
  }
  const accessKey = accessKeyId && secretAccessKey ? { accessKeyId, secretAccessKey } : undefined;
  const hsmsGiven = sources.hsms !== 'default';
  const pkcs11ProfileGiven = sources.pkcs11Profile !== 'default';
  return { ...others, home, accessKey, hsmsGiven, pkcs11ProfileGiven };
}

function parseArguments(argv: readonly string[]): Record<string, unknown> {
  const options: Record<string, { type: 'string' | 'boolean'; multiple?: boolean }> = {};
  // main.ts reads the two file descriptors
  for (const long of ['home', 'ready-fd', 'lifeline-fd']) options[long] = { type: 'string' };
  for (const { long, type } of FLAGS) {
    const multiple = type.kind === 'list';
    options[long] = { type: type.kind === 'switch' ? 'boolean' : 'string', multiple };
  }
  try {
    return parseArgs({ args: [...argv], options, strict: true }).values;
  } catch (cause) {
    throw new KeyspanError('KeyspanUsage', (cause as Error).message, { cause });
  }
}
