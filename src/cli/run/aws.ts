import { awsEnvironment, runChild } from '../child.js';
import type { CallerOptions } from '../caller.js';

/**
 * Runs the AWS CLI against this installation, passing through the standard streams and exit code.
 * The endpoint is also passed as an option, because versions before 2.13 ignore AWS_ENDPOINT_URL.
 */
export async function aws(
  options: CallerOptions & { readonly args: readonly string[] },
): Promise<number> {
  const { endpoint, env } = await awsEnvironment(options);
  const isGiven = options.args.some((arg) => /^--endpoint-url(?:=|$)/.test(arg));
  const args = [...(isGiven ? [] : ['--endpoint-url', endpoint]), ...options.args];
  const missing = 'The AWS CLI could not be run: is `aws` installed and on the PATH?';
  return await runChild('aws', args, { env, missing });
}
