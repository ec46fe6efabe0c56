// Finds what `keyspan env` has set for another home, and would still lead programs there.
import { existsSync } from 'node:fs';
import { delimiter } from 'node:path';
import { newHome, type Home } from '../core/home-paths.js';
import type { Environment } from '../core/processes/environment.js';
import { namesAnotherHome } from '../home/home-processes.js';
import { findInheritedHome } from '../home/inherited-home.js';
import { ownTlsVariables, VARIABLES } from './client-variables.js';
import { findOwnLists } from '../native-files/redirect-variables.js';

/** The variables that name a folder of AWS's client. */
export const CLIENT_FOLDERS = ['KEYSPAN_CLOUDHSM_PREFIX', 'OPENSSL_ENGINES', 'OPENSSL_MODULES'];

/** Matches a path inside the client that `up --cloudhsm` installs, and captures the home's path. */
const IN_HOME_CLIENT = /^(.+)\/public\/cloudhsm(?:\/|$)/;

interface Changes {
  readonly variables: Readonly<Record<string, string>>;
  readonly unset: readonly string[];
}

/** Returns the changes that remove other homes from an environment. The user's own values stay. */
export function leaveOtherHomes(home: Home, env: Environment): Changes {
  const clients = leaveOtherClients(home, env);
  const inherited = findInheritedHome(home, env);
  if (inherited === undefined) return clients;
  const tls = Object.fromEntries(ownTlsVariables(env).map((name) => [name, home.customerCa]));
  return {
    variables: { ...clients.variables, ...tls },
    unset: [...clients.unset, ...listDefaultLogin(env), ...listRedirection(inherited, env)],
  };
}

/** Returns the changes that remove AWS's client of another home from an environment. */
export function leaveOtherClients(home: Home, env: Environment): Changes {
  const inherited = findInheritedHome(home, env);
  const isInOtherClient = (path = ''): boolean => {
    const root = IN_HOME_CLIENT.exec(path)?.[1];
    return root !== undefined && (root === inherited || namesAnotherHome(home, root));
  };
  const variables: Record<string, string> = {};
  const unset = CLIENT_FOLDERS.filter((name) => isInOtherClient(env[name]));

  const folders = env['PATH']?.split(delimiter) ?? [];
  if (folders.some(isInOtherClient)) {
    variables['PATH'] = folders.filter((folder) => !isInOtherClient(folder)).join(delimiter);
  }
  return { variables, unset };
}

/** Lists the variables that still have the login which Keyspan chose. */
function listDefaultLogin(env: Environment): string[] {
  const pin = env['KEYSPAN_DEFAULT_PIN'];
  if (!pin) return [];
  const names = ['KEYSPAN_DEFAULT_PIN'];
  if (env['CLOUDHSM_PIN'] === pin) names.push('CLOUDHSM_PIN', 'CLOUDHSM_ROLE');
  if (`${env['HSM_USER']}:${env['HSM_PASSWORD']}` === pin) names.push('HSM_USER', 'HSM_PASSWORD');
  if (env['KEYSPAN_P11_PIN'] === pin) {
    names.push('KEYSPAN_P11_PIN', 'KEYSPAN_P11_TOKEN', 'KEYSPAN_P11_SLOT');
  }
  return names;
}

/** Lists the variables of `--softhsm`. Those of a temporary home stay: a check may be watching. */
function listRedirection(root: string, env: Environment): string[] {
  if (!env['KEYSPAN_SOFTHSM_SOCKET'] || existsSync(newHome(root).ephemeralMark)) return [];
  return [...VARIABLES.filter((name) => name.includes('SOFTHSM')), ...findOwnLists(env)];
}
