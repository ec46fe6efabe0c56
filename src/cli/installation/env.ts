import { existsSync } from 'node:fs';
import { Option } from 'commander';
import { readVariable, type Environment } from '../../core/processes/environment.js';
import type { Home } from '../../core/home-paths.js';
import { findHome } from '../../home/find-home.js';
import {
  formatVariables,
  readVariables,
  tlsVariables,
  VARIABLES,
} from '../../installation/client-variables.js';
import type { Command } from '../command.js';
import type { ClusterOptions } from '../../terminal/global-options.js';
import { callOperator } from '../../installation/operator-client.js';
import { undoBypass } from '../../installation/proxy-bypass.js';
import { findOwnLists } from '../../native-files/redirect-variables.js';
import { undoTls } from '../../installation/routing/ca-bundles.js';
import {
  hasKeptAws,
  KEEPS_AWS,
  KEPT_VARIABLES,
  PROFILE_VARIABLES,
  requirePerService,
  routeClients,
} from '../../installation/routing/client-routing.js';
import {
  findOwnEndpoints,
  type RoutingOptions,
} from '../../installation/routing/service-endpoints.js';
import { clusterOption, withRouting } from '../shared-options.js';
import { EXIT, note, printJson, printRaw } from '../../terminal/output.js';
import { isRoleToken } from '../../core/ids.js';
import { readRoleVariables, replaceCaller } from '../../installation/role-variables.js';
import { CLIENT_FOLDERS, leaveOtherHomes } from '../../installation/other-home-variables.js';

const LOGIN_VARIABLES = ['CLOUDHSM_ROLE', 'CLOUDHSM_PIN', 'KEYSPAN_DEFAULT_PIN', 'KEYSPAN_P11_PIN'];

export interface EnvOptions extends ClusterOptions, RoutingOptions {
  /** the role or user whose credentials the variables have */
  readonly as?: string;
  readonly github?: boolean;
  /** HTTPS for the AWS endpoint */
  readonly tls?: boolean;
  /** print lines that remove the variables; works without a daemon */
  readonly unset?: boolean;
}

export function define(program: Command): void {
  withRouting(program.add('env', 'print environment variables for clients: eval "$(keyspan env)"'))
    .addOption(
      new Option('--shell', 'print export commands for a shell (the default)').conflicts('github'),
    )
    .option('--github', 'print lines to append to "$GITHUB_ENV"')
    .addOption(
      new Option('--as <who>', 'print the credentials of role/NAME, a user or an ARN').conflicts([
        'unset',
        'keepAws',
      ]),
    )
    .addOption(clusterOption())
    .option('--tls', "use the AWS endpoint's HTTPS URL")
    .addOption(
      new Option('--unset', 'unset the variables: eval "$(keyspan env --unset)"').conflicts(
        'github',
      ),
    )
    .handle(env);
}

async function env(options: EnvOptions): Promise<number> {
  if (options.unset) return unsetVariables(options);
  requirePerService(options);
  const home = findHome(options.home);
  const found = await readVariables(home, options.cluster);
  const hasClient = found.status.settings?.['cloudhsm'] === true && options.cluster === undefined;
  const others = leaveOtherHomes(home, process.env);
  const own = {
    ...others.variables,
    ...found.variables,
    ...(hasClient && (await readClientVariables(home, { ...process.env, ...others.variables }))),
    ...(options.tls && tlsVariables(home, found.status)),
  };
  const { as } = options;
  const all = as === undefined ? own : replaceCaller(own, await readRoleVariables(home, as));
  if (options.as !== undefined && found.status.settings?.['auth'] === 'any') {
    note('Warning: with --auth any, a program that has its own access key still acts as the root.');
  }
  const { variables, unset: replaced } = routeClients(all, options, process.env);
  // a PIN of another cluster would count towards the lockout of this one's users
  const logins = options.cluster === undefined ? [] : LOGIN_VARIABLES;
  const stale = [...logins, ...others.unset].filter((name) => !(name in variables));
  const unset = [...replaced, ...stale];
  if (options.json) printJson({ ...blankLeftovers(unset), ...variables });
  else if (options.github)
    printRaw(formatVariables({ ...blankLeftovers(unset), ...variables }, 'github'));
  else printRaw(`unset ${unset.join(' ')}\n${formatVariables(variables, 'shell')}`);
  return EXIT.ok;
}

/** The JSON has only names, so it cannot restore the user's own `no_proxy` or CA. */
function unsetVariables({ json }: EnvOptions): number {
  const isKept = hasKeptAws(process.env);
  const spared = ['AWS_ENDPOINT_URL', ...(isKept ? KEPT_VARIABLES : [])];
  const others = VARIABLES.filter((name) => !spared.includes(name));
  const tls = undoTls(process.env);
  const names = [...others, ...findOwnEndpoints(process.env), ...tls.unset];
  if (isKept) names.push(KEEPS_AWS);
  if (isRoleToken(readVariable('AWS_SESSION_TOKEN'))) names.push('AWS_SESSION_TOKEN');
  const bypass = undoBypass(process.env);
  const variables = { ...bypass.variables, ...tls.variables };
  names.push(...findOwnLists(process.env), ...findClientVariables(), ...bypass.unset);
  if (json) printJson(names);
  else printRaw(`unset ${names.join(' ')}\n${formatVariables(variables, 'shell')}`.trimEnd());
  return EXIT.ok;
}

/** Those of `up --cloudhsm`. The command of `run --cloudhsm` already has its own. */
async function readClientVariables(
  home: Home,
  environment: Environment,
): Promise<Record<string, string>> {
  const { describeClient, findHomeClient } = await import('../../cloudhsm-client/ready-client.js');
  const layout = findHomeClient(home);
  if (!existsSync(layout.prefix)) return {};
  const { cryptoUser } = await callOperator(home, 'Credentials');
  return await describeClient(layout, cryptoUser, environment);
}

/** The client's folder stays on the PATH, which must not be unset. */
function findClientVariables(): string[] {
  const prefix = readVariable('KEYSPAN_CLOUDHSM_PREFIX');
  if (prefix === undefined) return [];
  const isOwn = (name: string): boolean => readVariable(name)?.startsWith(prefix) === true;
  return ['HSM_USER', 'HSM_PASSWORD', ...CLIENT_FOLDERS.filter(isOwn)];
}

/**
 * For formats that cannot unset a variable: empty values for the leftovers in this environment. An
 * empty profile makes the AWS CLI fail, so a profile gets a warning instead.
 */
function blankLeftovers(names: readonly string[]): Record<string, string> {
  const blanks: Record<string, string> = {};
  for (const name of names.filter((one) => readVariable(one) !== undefined)) {
    if (!PROFILE_VARIABLES.includes(name)) blanks[name] = '';
    else
      note(`Warning: this format cannot unset ${name}. Unset it, or clients may use that profile.`);
  }
  return blanks;
}
