import { existsSync } from 'node:fs';
import { KeyspanError } from '../../core/errors.js';
import type { Home } from '../../core/home-paths.js';
import { line } from '../../core/text/printable-text.js';
import { tokenSpecs, type TokenSpec } from '../../protocol/keyspan/token-specs.js';
import { SchemaError } from '../../protocol/schema.js';
import type { DaemonOptions } from '../../settings/flags.js';

export interface TokenOption {
  /**
   * the PKCS #11 tokens to create, each as `LABEL:PIN[:SO_PIN]`. This option also sets
   * `pkcs11Profile` to `softhsm`
   */
  readonly token?: string | readonly string[];
}

const FIELDS: Readonly<Record<string, string>> = { label: 'label', pin: 'PIN', soPin: 'SO PIN' };

const usage = (message: string): KeyspanError => new KeyspanError('KeyspanUsage', message);

/**
 * Parses the values of `--token`. This is not left to Commander, whose errors would quote the
 * value, including the PIN.
 * @throws KeyspanError KeyspanUsage
 */
export function parseTokens({ token = [] }: TokenOption): readonly TokenSpec[] {
  const given = [token].flat();
  const name = (at: number): string => (given.length > 1 ? `--token number ${at + 1}` : '--token');
  const tokens = given.map((text, at) => {
    const [label, pin, soPin, ...more] = typeof text === 'string' ? text.split(':') : [];
    if (pin !== undefined && more.length === 0)
      return { label, pin, ...(soPin !== undefined && { soPin }) };
    const advice = more.length > 0 ? ' For a label or PIN that contains a colon, use a seed.' : '';
    throw usage(`${name(at)} must be LABEL:PIN or LABEL:PIN:SO_PIN.${advice}`);
  });
  return checkTokens(tokens, name);
}

/**
 * @param name says where the token at a position was given
 * @throws KeyspanError KeyspanUsage
 */
export function checkTokens(
  tokens: readonly object[],
  name: (at: number) => string,
): readonly TokenSpec[] {
  try {
    return tokenSpecs(tokens);
  } catch (error) {
    if (!(error instanceof SchemaError)) throw error;
    const [at, field = ''] = error.path;
    if (at === undefined) throw usage(`The tokens of --token ${error.what}.`);
    throw usage(`The ${FIELDS[field] ?? field} of ${name(Number(at))} ${error.what}.`);
  }
}

/**
 * Returns the daemon options that these tokens require. The tokens themselves are sent over the
 * daemon's socket, so that no PIN appears on its command line.
 * @throws KeyspanError KeyspanUsage if the options or the home's settings do not allow tokens
 */
export async function selectProfile(
  tokens: readonly TokenSpec[],
  home: Home,
  options: DaemonOptions,
): Promise<Pick<DaemonOptions, 'pkcs11Profile'>> {
  if (tokens.length === 0) return {};
  if (options.cluster === false) throw usage('--token cannot be used with --no-cluster.');
  const profile = options.pkcs11Profile ?? (await readConfiguredProfile(home)) ?? 'softhsm';
  if (profile === 'softhsm') return { pkcs11Profile: profile };
  const source = options.pkcs11Profile === undefined ? home.config : '--pkcs11-profile';
  throw usage(line`--token needs the softhsm profile, but ${source} selects ${profile}.`);
}

async function readConfiguredProfile(home: Home): Promise<string | undefined> {
  if (!existsSync(home.config)) return undefined;
  const { readFileSettings } = await import('../../settings/read-settings.js');
  return (await readFileSettings(home)).pkcs11Profile as string | undefined;
}
