import { isIP } from 'node:net';
import { resolve } from 'node:path';
import { type Command, InvalidArgumentError, Option } from 'commander';
import {
  LOG_INTERVALS,
  LOG_LEVELS,
  LOG_TYPES,
  RETRY_MODES,
  type LogConfig,
} from '../config-file.js';

/** The `--enable-` and `--disable-` options that only some tools have, with their descriptions. */
const SWITCHES = {
  'certificate-storage': 'certificate objects',
  'ecdh-without-kdf': 'ECDH without a key derivation function',
  'clear-key-extraction-in-software': 'reading the values of extractable keys',
} as const;
export type Switch = keyof typeof SWITCHES;

/** The options of AWS's configure tools. */
export interface ConfigureOptions {
  readonly a?: readonly string[];
  readonly clusterId?: string;
  readonly region?: string;
  readonly endpoint?: string;
  readonly hsmCaCert?: string;
  readonly clientCertHsmTlsFile?: string;
  readonly clientKeyHsmTlsFile?: string;
  readonly serverClientCertFile?: string;
  readonly serverClientKeyFile?: string;
  readonly enableKeyAvailabilityCheck?: true;
  readonly disableKeyAvailabilityCheck?: true;
  readonly enableValidateKeyAtInit?: true;
  readonly disableValidateKeyAtInit?: true;
  readonly enableCertificateStorage?: true;
  readonly disableCertificateStorage?: true;
  readonly enableEcdhWithoutKdf?: true;
  readonly disableEcdhWithoutKdf?: true;
  readonly enableEcdsaWithWeakHashFunction?: true;
  readonly disableEcdsaWithWeakHashFunction?: true;
  readonly enableClearKeyExtractionInSoftware?: true;
  readonly disableClearKeyExtractionInSoftware?: true;
  readonly defaultRetryMode?: (typeof RETRY_MODES)[number];
  readonly logType?: LogConfig['log_type'];
  readonly logFile?: string;
  readonly logLevel?: LogConfig['log_level'];
  readonly logRotation?: LogConfig['log_interval'];
}

/** Scripts also pass all addresses as one word, as the AWS CLI prints them. */
function addAddresses(word: string, earlier: readonly string[] = []): string[] {
  const addresses = word.trim().split(/\s+/);
  if (addresses.some((one) => isIP(one) === 0))
    throw new InvalidArgumentError(
      'It must be an IP address; keyspan hsm list shows those of the HSMs.',
    );
  return [...earlier, ...addresses];
}

/** The library runs in other folders than this tool. */
function toAbsolutePath(path: string): string {
  if (path === '') throw new InvalidArgumentError('It must be a path.');
  return resolve(path);
}

function toEndpoint(given: string): string {
  const url = given.includes('://') ? given : `https://${given}`;
  if (URL.canParse(url) && /^https?:/.test(url)) return url;
  throw new InvalidArgumentError('It must be an HTTP or HTTPS URL.');
}

const choice = (flags: string, description: string, values: readonly string[]): Option =>
  new Option(flags, description).choices(values);

function addSwitch(command: Command, name: string, description: string): void {
  const disable = new Option(`--disable-${name}`, `turn off ${description}`);
  command.addOption(disable);
  command.addOption(
    new Option(`--enable-${name}`, `turn on ${description}`).conflicts(disable.attributeName()),
  );
}

/** Adds the options that describe one cluster. */
export function withClusterOptions(command: Command, switches: readonly Switch[]): Command {
  command
    .option('-a <address...>', 'the EniIp of one or more HSMs', addAddresses)
    .option('--cluster-id <id>', 'the cluster; without -a, all its HSMs are looked up')
    .option('--region <region>', 'the region that the cluster must be in')
    .option('--endpoint <url>', "the AWS endpoint of the cluster's installation", toEndpoint)
    .option('--hsm-ca-cert <file>', "the CA that signed the cluster's certificate", toAbsolutePath)
    .option(
      '--client-cert-hsm-tls-file <file>',
      'the certificate chain for mutual TLS',
      toAbsolutePath,
    )
    .option('--client-key-hsm-tls-file <file>', 'its private key', toAbsolutePath)
    .option('--server-client-cert-file <file>', 'stored, but not used', toAbsolutePath)
    .option('--server-client-key-file <file>', 'stored, but not used', toAbsolutePath)
    .addOption(choice('--default-retry-mode <mode>', 'whether to wait for HSMs', RETRY_MODES));
  addSwitch(command, 'key-availability-check', 'the rule that a token key must be on two HSMs');
  addSwitch(command, 'validate-key-at-init', 'checks at the start of an operation');
  addSwitch(command, 'ecdsa-with-weak-hash-function', 'hashes weaker than the key in FIPS mode');
  for (const name of switches) addSwitch(command, name, SWITCHES[name]);
  return command;
}

export const withLogOptions = (command: Command): Command =>
  command
    .addOption(choice('--log-type <type>', 'standard error, or the log file', LOG_TYPES))
    .option('--log-file <file>', 'the log file', toAbsolutePath)
    .addOption(choice('--log-level <level>', 'how much to log', LOG_LEVELS))
    .addOption(choice('--log-rotation <interval>', 'when to start a new file', LOG_INTERVALS));
