import { expect } from 'vitest';
import type { OfflineShell } from './offline-shell.js';

/**
 * Starts the provider once for all commands. Otherwise each command hashes its 1.3 GB and starts it
 * several times.
 * @param setup commands that set its environment
 * @returns the variables that lead Terraform to it
 */
export async function startProvider(
  shell: OfflineShell,
  prefix: string,
  setup = '',
): Promise<NodeJS.ProcessEnv> {
  const program = `'${prefix}'/plugins/*/hashicorp/aws/*/*/terraform-provider-aws*`;
  // tracing, which is on by default, and garbage collection take much of its CPU time
  const quiet = { TF_LOG: 'off', TF_LOG_SDK: 'off', TF_LOG_PROVIDER_AWS: 'off', GOGC: '400' };
  const env = { ...quiet, PLUGIN_UNIX_SOCKET_DIR: shell.folder };
  const provider = shell.start(`${setup}\nexec ${program} -debug 2> /dev/null`, env);
  const address = /TF_REATTACH_PROVIDERS='(.*)'/;
  await expect.poll(() => provider.stdout, { timeout: 120_000 }).toMatch(address);
  return { TF_REATTACH_PROVIDERS: address.exec(provider.stdout)?.[1] };
}
