// What a suite for SoftHSM2 may not expect of `keyspan run --softhsm`.
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { formatSocketAddress } from '../../native-files/client-module.js';

const listAwsVariables = (...environments: NodeJS.ProcessEnv[]): string[] =>
  [...new Set(environments.flatMap(Object.keys))].filter((name) => name.startsWith('AWS_'));

export const TOKEN_IS_ELSEWHERE =
  'Warning: programs that load the watched library see only its own tokens. ' +
  'The tokens of --token are in the module $KEYSPAN_PKCS11_MODULE.';

/** Returns the command's environment with the AWS variables of the job itself. */
export function keepAwsVariables(env: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  const names = listAwsVariables(env, process.env);
  return { ...env, ...Object.fromEntries(names.map((name) => [name, process.env[name]])) };
}

const UNWATCHED_SERVER =
  "Warning: p11-kit's client reaches your own server, whose calls Keyspan does not see. " +
  'To see them, start the server inside the command. To reach Keyspan instead, unset ' +
  'P11_KIT_SERVER_ADDRESS.';
const REPLACED_LOGIN =
  "Warning: --cloudhsm replaces your CLOUDHSM_PIN with the login of Keyspan's cluster.";

/** Without the variable, p11-kit's client looks for a server in the user's runtime folder. */
function hasOwnServer(job: NodeJS.ProcessEnv): boolean {
  const { P11_KIT_SERVER_ADDRESS: address, KEYSPAN_PKCS11_SOCKET: socket = '' } = job;
  if (address) return address !== formatSocketAddress(socket);
  return !!job['XDG_RUNTIME_DIR'] && existsSync(join(job['XDG_RUNTIME_DIR'], 'p11-kit/pkcs11'));
}

/**
 * Gives the command the job's own p11-kit server and CloudHSM login, since others would change its
 * results. Those that come from another installation of Keyspan are still replaced.
 */
export function keepOwnToken(
  env: NodeJS.ProcessEnv,
  { hasClient }: { readonly hasClient: boolean },
): { readonly env: NodeJS.ProcessEnv; readonly warnings: readonly string[] } {
  const job = process.env;
  const hasServer = hasOwnServer(job);
  const hasLogin = !!job['CLOUDHSM_PIN'] && job['CLOUDHSM_PIN'] !== job['KEYSPAN_DEFAULT_PIN'];
  const kept = [
    ...(hasServer ? ['P11_KIT_SERVER_ADDRESS'] : []),
    ...(hasLogin && !hasClient ? ['CLOUDHSM_PIN', 'CLOUDHSM_ROLE'] : []),
  ];
  return {
    env: { ...env, ...Object.fromEntries(kept.map((name) => [name, job[name]])) },
    warnings: [
      ...(hasServer ? [UNWATCHED_SERVER] : []),
      ...(hasLogin && hasClient ? [REPLACED_LOGIN] : []),
    ],
  };
}

/** @returns undefined if the command gets all the AWS variables that the job has set */
export function warnOfAwsVariables(env: NodeJS.ProcessEnv): string | undefined {
  const isReplaced = (name: string): boolean =>
    !!process.env[name] && process.env[name] !== env[name];
  const names = listAwsVariables(process.env).filter(isReplaced).sort();
  if (names.length === 0) return undefined;
  const what = `the command's AWS clients reach Keyspan, and do not get your ${names.join(', ')}`;
  return `Warning: ${what}. To keep them, add --keep-aws.`;
}
