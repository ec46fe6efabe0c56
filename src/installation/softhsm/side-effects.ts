// What a suite for SoftHSM2 may not expect of `keyspan run --softhsm`.

const listAwsVariables = (...environments: NodeJS.ProcessEnv[]): string[] =>
  [...new Set(environments.flatMap(Object.keys))].filter((name) => name.startsWith('AWS_'));

export const TOKEN_IS_ELSEWHERE =
  'Warning: programs that load SoftHSM2 see only their own token directory. ' +
  'The tokens of --token are in the module $KEYSPAN_PKCS11_MODULE.';

/** Returns the command's environment with the AWS variables of the job itself. */
export function keepAwsVariables(env: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  const names = listAwsVariables(env, process.env);
  return { ...env, ...Object.fromEntries(names.map((name) => [name, process.env[name]])) };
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
