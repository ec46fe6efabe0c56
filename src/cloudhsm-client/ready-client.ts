// A client that needs no setup, for `--cloudhsm`.
import { readFileSync, rmSync } from 'node:fs';
import { delimiter, dirname, join } from 'node:path';
import { KeyspanError } from '../core/errors.js';
import { readVariable, type Environment } from '../core/processes/environment.js';
import { isEphemeral, type Home } from '../core/home-paths.js';
import { callOperator } from '../installation/operator-client.js';
import { COMPONENTS } from './components.js';
import { configure } from './configure/configure.js';
import { writeClient } from './install.js';
import { writeInstalledFiles } from './installed-files.js';
import { CA_FILE, COMPONENT_NAMES, Layout, type Component, readInstallRecord } from './layout.js';
import type { CredentialsDocument } from '../protocol/keyspan/credential-actions.js';
import { namesAnotherHome } from '../home/home-processes.js';
import { tryOr } from '../core/fallback.js';
import { allowsPrograms } from '../core/files/executable-folder.js';
import { line } from '../core/text/printable-text.js';
import { DROPPING_NO_CLUSTER } from '../core/recovery/default-cluster-advice.js';
import { warnOnce } from '../terminal/warn-once.js';

/**
 * Installs every component, and configures it for an installation's default cluster.
 * @param env the environment that the variables will be added to
 * @returns the variables with which programs find and use it
 * @throws KeyspanError KeyspanUsage if there is no default cluster
 */
export async function prepareClient(
  layout: Layout,
  home: Home,
  env: Environment,
): Promise<Record<string, string>> {
  const cryptoUser = await installConfigured(layout, home, COMPONENT_NAMES);
  // only a warning, because the command may never use the client
  if (!allowsPrograms(layout.prefix)) warnOnce(describeNoExec(layout));
  return await describeClient(layout, cryptoUser, env);
}

function describeNoExec({ prefix, isInHome }: Layout): string {
  const advice = isInHome ? 'Choose a home' : 'Set TMPDIR to a folder';
  return (
    line`Warning: the CloudHSM client cannot run, because ${isInHome ? prefix : dirname(prefix)} ` +
    `is mounted with noexec. ${advice} that allows programs, or mount it with exec, ` +
    'as in `docker run --tmpfs /tmp:exec`.'
  );
}

/** Where `keyspan up --cloudhsm` keeps the client. */
export const findHomeClient = (home: Home): Layout =>
  new Layout(join(home.public, 'cloudhsm'), { isTemporary: isEphemeral(home) });

/** Removes the client that came with a copy of a home, because it leads to the original. */
export function removeCopiedClient(home: Home): void {
  const layout = findHomeClient(home);
  const named = tryOr(() => readInstallRecord(layout)?.home, undefined);
  if (namesAnotherHome(home, named)) rmSync(layout.prefix, { recursive: true });
}

/** The variables with which programs find an installed client, and log in. */
export async function describeClient(
  layout: Layout,
  user: CredentialsDocument['cryptoUser'],
  env: Environment,
): Promise<Record<string, string>> {
  const folders = (readVariable('PATH', env) ?? '/usr/bin:/bin').split(delimiter);
  const bin = layout.path('bin');
  const variables = {
    KEYSPAN_CLOUDHSM_PREFIX: layout.prefix,
    PATH: [bin, ...folders.filter((folder) => folder !== bin)].join(delimiter),
    ...(user && {
      HSM_USER: user.username,
      HSM_PASSWORD: user.password,
      CLOUDHSM_ROLE: 'crypto-user',
      CLOUDHSM_PIN: `${user.username}:${user.password}`,
    }),
    // an inherited value would lead the libraries to another cluster
    ...(readVariable('CLOUDHSM_CONFIG_FILENAME', env) && { CLOUDHSM_CONFIG_FILENAME: '' }),
  };
  for (const component of COMPONENT_NAMES) {
    Object.assign(variables, await COMPONENTS[component].variables?.(layout, env));
  }
  return variables;
}

/**
 * Installs components, and configures them for an installation's default cluster.
 * @returns the cluster's crypto-user, if Keyspan knows the password
 * @throws KeyspanError KeyspanUsage if there is no default cluster
 */
export async function installConfigured(
  layout: Layout,
  home: Home,
  components: readonly Component[],
): Promise<CredentialsDocument['cryptoUser']> {
  const { cluster } = await callOperator(home, 'Status');
  const { cryptoUser } = await callOperator(home, 'Credentials');
  if (!cluster) {
    const message =
      "AWS's client can be configured only for the default cluster. Omit --no-cluster. " +
      DROPPING_NO_CLUSTER;
    throw new KeyspanError('KeyspanUsage', message);
  }
  const options = { prefix: layout.prefix, home: home.root, components };
  await writeClient(layout, options);
  const ca = { content: readFileSync(home.customerCa), mode: 0o644 };
  writeInstalledFiles({ [layout.path(CA_FILE)]: ca }, layout);
  for (const component of components)
    await configure({ layout, component }, { clusterId: cluster.id });
  return cryptoUser;
}
