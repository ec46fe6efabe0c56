// With `--per-service`, a client needs Keyspan's CA beside those of its other endpoints. Each
// variable names only one file, so Keyspan writes a bundle with both.
import { hash } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { KeyspanError } from '../../core/errors.js';
import { replaceAtomically } from '../../core/files/atomic-file.js';
import { isEphemeral, newHome } from '../../core/home-paths.js';
import { readVariable, type Environment } from '../../core/processes/environment.js';
import { withFile } from '../../core/text/input-file.js';
import { line } from '../../core/text/printable-text.js';
import { leaveToOwner } from '../../home/home-owner.js';

/** The AWS SDK for JavaScript ignores AWS_CA_BUNDLE and needs NODE_EXTRA_CA_CERTS. */
export const TLS_VARIABLES = ['AWS_CA_BUNDLE', 'NODE_EXTRA_CA_CERTS'] as const;
type TlsVariable = (typeof TLS_VARIABLES)[number];
type Variables = Readonly<Record<string, string>>;

const BUNDLE = /^ca-bundle-[\da-f]{16}\.pem$/;
const CERTIFICATE = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;

/** These hold the user's own values, for another `env` and for `env --unset`. */
const SAVED: Readonly<Record<TlsVariable, string>> = {
  AWS_CA_BUNDLE: 'KEYSPAN_SAVED_AWS_CA_BUNDLE',
  NODE_EXTRA_CA_CERTS: 'KEYSPAN_SAVED_NODE_EXTRA_CA_CERTS',
};

function isOwnValue(name: TlsVariable, environment: Environment): boolean {
  const path = readVariable(name, environment);
  return path !== undefined && (path === environment['KEYSPAN_CA'] || BUNDLE.test(basename(path)));
}

const findUsersFile = (name: TlsVariable, environment: Environment): string | undefined =>
  readVariable(isOwnValue(name, environment) ? SAVED[name] : name, environment);

/**
 * Returns the TLS variables that add the CA in `variables` to what the environment trusts.
 * @throws FileError, or KeyspanError KeyspanUsage, if the user's file cannot be used
 */
export function trustBothCas(variables: Variables, environment: Environment): Variables {
  const entries = TLS_VARIABLES.flatMap((name) => {
    const ownCa = variables[name];
    if (ownCa === undefined) return [];
    const usersFile = findUsersFile(name, environment);
    const others = usersFile === undefined ? listDefaults(name) : readBundle(name, usersFile);
    return [
      [name, others.length > 0 ? writeBundle(ownCa, others) : ownCa],
      [SAVED[name], usersFile ?? ''],
    ];
  });
  return Object.fromEntries(entries) as Variables;
}

/** AWS_CA_BUNDLE replaces a client's usual CAs, whereas NODE_EXTRA_CA_CERTS adds to them. */
function listDefaults(name: TlsVariable): string[] {
  if (name !== 'AWS_CA_BUNDLE') return [];
  const { getCACertificates } = process.getBuiltinModule('node:tls');
  return [...new Set([...getCACertificates('bundled'), ...getCACertificates('system')])];
}

/** Takes only the certificates, because the file may also have a private key. */
function readBundle(name: TlsVariable, path: string): string[] {
  const text = withFile(`${path} (from ${name})`, 'read', () => readFileSync(path, 'utf8'));
  const certificates = text.match(CERTIFICATE);
  if (certificates) return certificates;
  const message = line`${name} names ${path}, which has no certificate. Correct or unset it.`;
  throw new KeyspanError('KeyspanUsage', message);
}

/** The name follows the content, so commands with different CAs can share an installation. */
function writeBundle(ownCa: string, others: readonly string[]): string {
  const content = [readFileSync(ownCa, 'utf8').trim(), ...others, ''].join('\n');
  const path = join(dirname(ownCa), `ca-bundle-${hash('sha256', content).slice(0, 16)}.pem`);
  if (existsSync(path)) return path;
  const flush = !isEphemeral(newHome(dirname(dirname(ownCa))));
  withFile(path, 'written', () =>
    replaceAtomically(path, content, { flush, hasOtherWriters: true }),
  );
  leaveToOwner(path);
  return path;
}

/** Undoes `trustBothCas`, and a plain `--tls`. A variable that names another CA is left alone. */
export function undoTls(environment: Environment): {
  readonly variables: Variables;
  readonly unset: readonly string[];
} {
  const variables: Record<string, string> = {};
  const unset = Object.values(SAVED).filter((name) => name in environment);
  for (const name of TLS_VARIABLES.filter((variable) => isOwnValue(variable, environment))) {
    const usersFile = findUsersFile(name, environment);
    if (usersFile === undefined) unset.push(name);
    else variables[name] = usersFile;
  }
  return { variables, unset };
}
