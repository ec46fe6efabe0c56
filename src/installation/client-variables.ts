import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Credentials } from '../client/client.js';
import { tryOr } from '../core/fallback.js';
import { flushPathSync } from '../core/files/flush.js';
import { readVariable } from '../core/processes/environment.js';
import { CLIENT_DIR, isEphemeral, type Home } from '../core/home-paths.js';
import type { CredentialsDocument } from '../protocol/keyspan/credential-actions.js';
import type { DefaultToken, InstallationStatus } from '../protocol/keyspan/operator.js';
import { leaveToOwner } from '../home/home-owner.js';
import { callOperator } from './operator-client.js';
import { formatSocketAddress, applicationSocket } from '../native-files/client-module.js';
import { applicationModule } from '../native-files/own-module.js';
import {
  answersForSoftHsm,
  findGivenLibrary,
  redirectVariables,
} from '../native-files/redirect-variables.js';
import { bypassProxy } from './proxy-bypass.js';
import { TLS_VARIABLES } from './routing/ca-bundles.js';
import { credentialVariables, findOuterRole, readRoleVariables } from './role-variables.js';

/**
 * All variables of Keyspan's own that `readVariables` may return, in the same order, except those
 * of `bypassProxy`.
 */
export const VARIABLES = [
  'KEYSPAN_HOME',
  'KEYSPAN_ENDPOINTS',
  'KEYSPAN_CA',
  'KEYSPAN_CERTIFICATE',
  'KEYSPAN_PRIVATE_KEY',
  'AWS_ENDPOINT_URL',
  'AWS_IGNORE_CONFIGURED_ENDPOINT_URLS',
  'AWS_USE_FIPS_ENDPOINT',
  'AWS_USE_DUALSTACK_ENDPOINT',
  'AWS_REGION',
  'AWS_DEFAULT_REGION',
  'AWS_ACCESS_KEY_ID',
  'AWS_SECRET_ACCESS_KEY',
  'CLOUDHSM_ROLE',
  'CLOUDHSM_PIN',
  'KEYSPAN_DEFAULT_PIN',
  'P11_KIT_SERVER_ADDRESS',
  'KEYSPAN_PKCS11_SOCKET',
  'KEYSPAN_PKCS11_MODULE',
  'KEYSPAN_P11_PIN',
  'KEYSPAN_P11_TOKEN',
  'KEYSPAN_P11_SLOT',
  'KEYSPAN_SOFTHSM_SOCKET',
  'KEYSPAN_SOFTHSM_SECRET',
  'KEYSPAN_SOFTHSM_LIBRARY',
  'KEYSPAN_SOFTHSM_MODULE',
  'KEYSPAN_SOFTHSM_ROOT',
] as const;

/**
 * Fetches a running installation's status and the environment variables for its clients. Inside a
 * command that runs with `--as`, they have the credentials of its role.
 * @throws the same errors as `callOperator`
 */
export async function readVariables(
  home: Home,
  cluster?: string,
): Promise<{
  readonly status: InstallationStatus;
  readonly variables: Readonly<Record<string, string>>;
  readonly root: Credentials;
}> {
  const [status, credentials, token, module] = await Promise.all([
    callOperator(home, 'Status'),
    callOperator(home, 'Credentials', { cluster }),
    findDefaultToken(home, cluster),
    // the module is only one of many variables, so a missing module is not reported here
    applicationModule().catch(() => undefined),
  ]);
  const role = await findOuterRole(home);
  const variables: Record<string, string> = {
    ...clientVariables({ home, status, credentials, token, module: module?.path }),
    ...(answersForSoftHsm(status) && (await redirectVariables(home, findGivenLibrary(status)))),
    ...(role !== undefined && (await readRoleVariables(home, role))),
    ...(cluster !== undefined && (await clusterVariables(home, cluster))),
  };
  const bypass = bypassProxy(process.env, variables['KEYSPAN_ENDPOINTS']?.split(','));
  return { status, variables: { ...variables, ...bypass }, root: credentials.rootAccessKey };
}

/**
 * Clients read a cluster's CA from a file.
 * @param trustAnchor undefined for the default cluster, whose CA is the installation's
 * @returns the file's path
 */
export function writeClusterCa(
  home: Home,
  cluster: string,
  trustAnchor: string | undefined,
): string {
  if (trustAnchor === undefined) return home.customerCa;
  const path = join(home.public, `${cluster}.crt`);
  if (tryOr(() => readFileSync(path, 'utf8'), undefined) === trustAnchor) return path;
  const flush = !isEphemeral(home);
  writeFileSync(path, trustAnchor, { flush });
  if (flush) flushPathSync(home.public);
  leaveToOwner(path);
  return path;
}

/** The variables that differ between clusters. */
async function clusterVariables(home: Home, cluster: string): Promise<Record<string, string>> {
  const { region, websocket, trustAnchor } = await callOperator(home, 'ClusterEndpoints', {
    cluster,
  });
  return {
    KEYSPAN_ENDPOINTS: websocket.join(','),
    KEYSPAN_CA: writeClusterCa(home, cluster, trustAnchor),
    AWS_REGION: region,
    AWS_DEFAULT_REGION: region,
  };
}

/** The token that PKCS #11 applications should use. */
export async function findDefaultToken(
  home: Home,
  cluster?: string,
): Promise<DefaultToken | undefined> {
  return (await callOperator(home, 'TokenDefault', { cluster })).token;
}

interface Installation {
  readonly home: Home;
  readonly status: InstallationStatus;
  readonly credentials: CredentialsDocument;
  readonly token?: DefaultToken | undefined;
  /** the path of the module that PKCS #11 applications load */
  readonly module?: string | undefined;
}

/** The variables that clients need. */
export function clientVariables({
  home,
  status,
  credentials,
  token,
  module,
}: Installation): Record<string, string> {
  const { cryptoUser } = credentials;
  return {
    KEYSPAN_HOME: home.root,
    KEYSPAN_ENDPOINTS: status.endpoints.websocket.join(','),
    KEYSPAN_CA: home.customerCa,
    KEYSPAN_CERTIFICATE: home.clientCertificate,
    KEYSPAN_PRIVATE_KEY: home.clientKey,
    // clients would prefer the folder, and so reach another installation
    ...(readVariable(CLIENT_DIR) !== undefined && { [CLIENT_DIR]: '' }),
    ...endpointVariables(status),
    ...(status.settings?.['tls'] === true && tlsVariables(home, status)),
    ...credentialVariables(credentials.rootAccessKey),
    // the HSM user for programs that use the HSMs directly
    ...(cryptoUser && {
      CLOUDHSM_ROLE: 'crypto-user',
      CLOUDHSM_PIN: formatPin(cryptoUser),
      // tells cloudhsm-cli that the user did not choose this login
      KEYSPAN_DEFAULT_PIN: formatPin(cryptoUser),
    }),
    ...pkcs11Variables(applicationSocket(home), module, credentials, token),
  };
}

/** Variables for AWS's SDKs and CLI: the endpoint and region. */
export const endpointVariables = (status: InstallationStatus): Record<string, string> => ({
  AWS_ENDPOINT_URL: status.endpoints.aws,
  // the user's AWS config file may switch these on: the first would send clients to the real AWS,
  // and with the others the SDKs refuse a custom endpoint
  AWS_IGNORE_CONFIGURED_ENDPOINT_URLS: 'false',
  AWS_USE_FIPS_ENDPOINT: 'false',
  AWS_USE_DUALSTACK_ENDPOINT: 'false',
  AWS_REGION: status.region,
  AWS_DEFAULT_REGION: status.region,
});

/** Variables for AWS's SDKs and CLI: HTTPS, and the CA to trust. */
export const tlsVariables = (home: Home, status: InstallationStatus): Record<string, string> => ({
  AWS_ENDPOINT_URL: status.endpoints.aws.replace(/^http:/, 'https:'),
  ...Object.fromEntries(TLS_VARIABLES.map((name) => [name, home.customerCa])),
});

/** Lists the TLS variables that `env --tls` set. Those that point to another CA are left alone. */
export const ownTlsVariables = (environment: NodeJS.ProcessEnv): string[] =>
  TLS_VARIABLES.filter(
    (name) => environment[name] && environment[name] === environment['KEYSPAN_CA'],
  );

const formatPin = ({ username, password }: { username: string; password: string }): string =>
  `${username}:${password}`;

/**
 * Variables for PKCS #11 applications, with the socket address for both Keyspan's module and
 * p11-kit's client.
 * @param module the path of the module to load, if one is available on this machine
 */
export const pkcs11Variables = (
  socket: string,
  module: string | undefined,
  { cryptoUser }: Partial<CredentialsDocument> = {},
  token?: DefaultToken,
): Record<string, string> => ({
  P11_KIT_SERVER_ADDRESS: formatSocketAddress(socket),
  KEYSPAN_PKCS11_SOCKET: socket,
  // the module would prefer another installation's port to the socket
  ...(readVariable('KEYSPAN_PKCS11_ADDRESS') !== undefined && { KEYSPAN_PKCS11_ADDRESS: '' }),
  ...(module !== undefined && { KEYSPAN_PKCS11_MODULE: module }),
  ...(cryptoUser && { KEYSPAN_P11_PIN: formatPin(cryptoUser) }),
  // the tokens of the softhsm profile have PINs of their own
  ...(token?.pin !== undefined && { KEYSPAN_P11_PIN: token.pin }),
  ...(token && { KEYSPAN_P11_TOKEN: token.label, KEYSPAN_P11_SLOT: String(token.slot) }),
});

/** Formats variables for a POSIX shell, or for GitHub's `$GITHUB_ENV`. */
export function formatVariables(
  variables: Readonly<Record<string, string>>,
  format: 'shell' | 'github',
): string {
  const quote = (value: string): string => `'${value.replaceAll("'", String.raw`'\''`)}'`;
  return Object.entries(variables)
    .map(([name, value]) =>
      format === 'shell' ? `export ${name}=${quote(value)}` : formatGithubVariable(name, value),
    )
    .join('\n');
}

/** An application can give a token a label with line breaks, which need GitHub's long form. */
function formatGithubVariable(name: string, value: string): string {
  if (!/[\r\n]/.test(value)) return `${name}=${value}`;
  const delimiter = '_'.repeat(value.length + 1);
  return `${name}<<${delimiter}\n${value}\n${delimiter}`;
}
