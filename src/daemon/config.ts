import { json } from 'node:stream/consumers';
import { parseArgs } from 'node:util';
import { isAccount } from '../core/arn.js';
import { KeyspanError } from '../core/errors.js';
import { requireLogLevel } from '../core/logs/log.js';
import { readVariable } from '../core/processes/environment.js';
import { newHome, type Home } from '../core/home-paths.js';
import { readPasswordCost } from '../core/cryptography/password-cost.js';
import type { AccessKeyPair } from '../auth/callers/access-keys.js';
import { areValidQuotas } from '../aws/kms/requests/request-quotas.js';
import { findOwnService } from '../home/service.js';
import { requireWatchSupport } from '../native-files/watch-support.js';
import type { StartSettings } from '../protocol/keyspan/operator.js';
import { FLAGS } from '../settings/flags.js';
import { readSettings, type Source, type Sources } from '../settings/read-settings.js';
import { ALL_SETTINGS, nameVariable, SETTINGS, type Settings } from '../settings/settings.js';
import { exportedBackup, type ExportedBackup } from '../protocol/keyspan/repair-actions.js';
import { isFreshCopy } from '../home/home-processes.js';
import { chooseCheckDefaults, WAITS_BY_DEFAULT } from './check-defaults.js';

/** The settings (src/settings/settings.ts), and the home that they apply to. */
export interface DaemonConfig extends Omit<Settings, 'accessKeyId' | 'secretAccessKey'> {
  readonly home: Home;
  /** whether this is the first start of a copy of a running home */
  readonly isCopy?: boolean;
  /** whether the starter applies the seed, once the surrounding command's seed is in place */
  readonly postponesSeed?: boolean;
  /** for a trial start, which cannot open the store: what the running daemon has there */
  readonly stored?: {
    readonly eniMode: string | undefined;
    /** whether the root user's access key is not the well-known one */
    readonly hasOwnKey: boolean;
  };
  /** the setting `account` if it is not in AWS's form; `account` is then the default */
  readonly arnAccount?: string | undefined;
  /** false if `hsms` is only the default */
  readonly hsmsGiven: boolean;
  /** false if `bind` is only the default */
  readonly bindGiven: boolean;
  /** false if `pkcs11Profile` is only the default */
  readonly pkcs11ProfileGiven: boolean;
  /** false if no flag, variable or file has given `requireWaits` */
  readonly requireWaitsGiven: boolean;
  /** the access key of the account's root; if undefined, the existing key is kept */
  readonly accessKey?: AccessKeyPair | undefined;
  readonly sources: Sources;
  /** for `up --recover --backup-file` */
  readonly backupFile?: ExportedBackup | undefined;
  /** for `keyspan restart` */
  readonly startedWith: StartSettings;
}

/** @throws KeyspanError KeyspanConfig with a message that names the setting, or KeyspanUsage */
export async function readConfig(argv: readonly string[]): Promise<DaemonConfig> {
  const values = parseArguments(argv);
  const home = newHome(values['home'] as string | undefined);
  // the HSMs read this themselves, but validate it here before anything is created
  readPasswordCost();
  requireLogLevel();
  const flags = FLAGS.flatMap(({ name, long, type, default: unset }) => {
    if (`no-${long}` in values) return [[name, false]];
    return long in values ? [[name, type.kind === 'switch' ? !unset : values[long]]] : [];
  });
  const config = (values['settings'] as string | undefined) ?? home.config;
  const { settings, sources } = await readSettings({ ...home, config }, Object.fromEntries(flags));
  const { accessKeyId, secretAccessKey, ...others } = settings;
  const { requestQuotas } = settings.kms;
  if (typeof requestQuotas === 'object' && !areValidQuotas(requestQuotas)) {
    const expected = 'true, or KMS actions with their requests per second';
    throw new KeyspanError('KeyspanConfig', `The setting kms.requestQuotas must be ${expected}.`);
  }
  const accessKey = accessKeyId && secretAccessKey ? { accessKeyId, secretAccessKey } : undefined;
  const hsmsGiven = sources.hsms !== 'default';
  const bindGiven = sources.bind !== 'default';
  const pkcs11ProfileGiven = sources.pkcs11Profile !== 'default';
  const startedWith = {
    ...listOrigins(settings, sources),
    isDetached: 'detached' in values,
    hasOwner: 'lifeline-fd' in values,
    service: findOwnService(),
  };
  const softhsm = settings.softhsm || settings.module !== undefined;
  if (softhsm) requireWatchSupport(settings.module);
  const given = { softhsm, hsmsGiven, bindGiven, pkcs11ProfileGiven, sources };
  // other users can read a process's arguments, so the passphrase comes through a pipe
  const backupFile =
    'backup-on-stdin' in values ? exportedBackup(await json(process.stdin)) : undefined;
  return {
    ...others,
    ...splitAccount(settings),
    ...given,
    ...chooseCheckDefaults(settings, sources, values),
    home,
    isCopy: isFreshCopy(home),
    postponesSeed: 'postpone-seed' in values,
    stored: {
      eniMode: values['has-mode'] as string | undefined,
      hasOwnKey: 'has-own-key' in values,
    },
    accessKey,
    backupFile,
    startedWith,
  };
}

function splitAccount({ account, seed }: Settings): Pick<DaemonConfig, 'account' | 'arnAccount'> {
  if (isAccount(account)) return { account };
  if (seed === undefined) throw invalidAccount(account);
  return { account: SETTINGS.account.default, arnAccount: account };
}

export function invalidAccount(account: string): KeyspanError {
  const variable = nameVariable('account');
  const what = readVariable(variable) === account ? `variable ${variable}` : 'setting account';
  const message = `The ${what} must be twelve digits, unless the seed is one of local-kms.`;
  return new KeyspanError('KeyspanConfig', message);
}

/** The variables that change what a daemon does, except those that hold secrets. */
const VARIABLES = [
  'KEYSPAN_HSM_MODULE',
  'KEYSPAN_LOG_LEVEL',
  'KEYSPAN_PASSWORD_COST',
  'KEYSPAN_TIMEOUT_FACTOR',
  ...ALL_SETTINGS.flatMap(({ variable, secret }) => (variable && !secret ? variable : [])),
];

function listOrigins(settings: Settings, sources: Sources): Omit<StartSettings, 'isDetached'> {
  const pick = (source: Source): Record<string, unknown> => {
    const found = ALL_SETTINGS.filter(({ name, secret }) => !secret && sources[name] === source);
    return Object.fromEntries(found.map(({ name }) => [name, settings[name]]));
  };
  const variables = VARIABLES.flatMap((name) => {
    const value = readVariable(name);
    return value === undefined ? [] : [[name, value] as const];
  });
  // the access key is not among them, because the store keeps it
  const isGuarded = settings.pkcs11Port !== undefined && sources.pkcs11Secret === 'variable';
  return {
    flags: pick('flag'),
    file: pick('file'),
    variables: Object.fromEntries(variables),
    ...(isGuarded && { secretVariables: [nameVariable('pkcs11Secret')] }),
  };
}

function parseArguments(argv: readonly string[]): Record<string, unknown> {
  const options: Record<string, { type: 'string' | 'boolean'; multiple?: boolean }> = {};
  // main.ts reads the two file descriptors, and --check
  for (const long of ['home', 'settings', 'ready-fd', 'lifeline-fd', 'closing-fd', 'has-mode']) {
    options[long] = { type: 'string' };
  }
  for (const long of [
    'detached',
    'check',
    'backup-on-stdin',
    'has-own-key',
    'postpone-seed',
    WAITS_BY_DEFAULT,
  ]) {
    options[long] = { type: 'boolean' };
  }
  for (const { long, type, negatedHelp } of FLAGS) {
    if (negatedHelp !== undefined) options[`no-${long}`] = { type: 'boolean' };
    const multiple = type.kind === 'list';
    options[long] = { type: type.kind === 'switch' ? 'boolean' : 'string', multiple };
  }
  try {
    return parseArgs({ args: [...argv], options, strict: true }).values;
  } catch (cause) {
    throw new KeyspanError('KeyspanUsage', (cause as Error).message, { cause });
  }
}
